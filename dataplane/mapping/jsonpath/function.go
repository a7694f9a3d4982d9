package jsonpath

import "math"

// functions lists the functions that may end a path, such as length() in $.items.length().
var functions = map[string]func(any) any{
	"length": length,
	"size":   length,
	"keys": func(v any) any {
		m, ok := v.(*Map)
		if !ok {
			return nil
		}
		names := &List{}
		for _, member := range m.Members() {
			names.Items = append(names.Items, member.Name)
		}
		return names
	},
	"first": func(v any) any { return item(v, 0) },
	"last":  func(v any) any { return item(v, -1) },
	"sum":   aggregate(func(n []float64) float64 { return sum(n) }),
	"avg":   aggregate(func(n []float64) float64 { return sum(n) / float64(len(n)) }),
	"min": aggregate(func(n []float64) float64 {
		least := n[0]
		for _, x := range n {
			least = min(least, x)
		}
		return least
	}),
	"max": aggregate(func(n []float64) float64 {
		most := n[0]
		for _, x := range n {
			most = max(most, x)
		}
		return most
	}),
	"stddev": aggregate(func(n []float64) float64 {
		mean, squares := sum(n)/float64(len(n)), 0.0
		for _, x := range n {
			squares += (x - mean) * (x - mean)
		}
		return math.Sqrt(squares / float64(len(n)))
	}),
}

func length(v any) any {
	switch v := v.(type) {
	case *List:
		return int64(len(v.Items))
	case *Map:
		return int64(v.Len())
	}
	return nil
}

func item(v any, i int) any {
	list, ok := v.(*List)
	if !ok || len(list.Items) == 0 {
		return nil
	}
	if i < 0 {
		i += len(list.Items)
	}
	return list.Items[i]
}

func sum(numbers []float64) float64 {
	total := 0.0
	for _, x := range numbers {
		total += x
	}
	return total
}

// aggregate builds a path function that applies f to the numbers in a list. The result is null if the list
// has no numbers.
func aggregate(f func([]float64) float64) func(any) any {
	return func(v any) any {
		list, ok := v.(*List)
		if !ok {
			return nil
		}
		var numbers []float64
		for _, item := range list.Items {
			if x, ok := Float(item); ok {
				numbers = append(numbers, x)
			}
		}
		if len(numbers) == 0 {
			return nil
		}
		return f(numbers)
	}
}
