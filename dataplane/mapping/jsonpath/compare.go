package jsonpath

import (
	"math/big"
	"strings"
)

// compare applies an operator of a condition.
func compare(r *reader, operator string, left, right any) (bool, error) {
	switch operator {
	case "==", "!=":
		same, err := r.equal(left, right, 0)
		return same == (operator == "=="), err
	case "===", "!==":
		same, err := r.equal(left, right, 0)
		return (same && kindOf(left) == kindOf(right)) == (operator == "==="), err
	case "<", "<=", ">", ">=":
		order, ok := ordered(left, right)
		if !ok {
			return false, nil
		}
		switch operator {
		case "<":
			return order < 0, nil
		case "<=":
			return order <= 0, nil
		case ">":
			return order > 0, nil
		}
		return order >= 0, nil
	case "in", "nin":
		in, err := r.contains(right, left)
		return in == (operator == "in"), err
	case "contains":
		if text, ok := left.(string); ok {
			part, ok := right.(string)
			return ok && strings.Contains(text, part), r.spend(len(text) / 16)
		}
		return r.contains(left, right)
	case "subsetof", "anyof", "noneof":
		return r.overlap(operator, left, right)
	}
	n, ok := size(left)
	if operator == "size" {
		want, number := right.(int64)
		return ok && number && int64(n) == want, nil
	}
	// The only operator left is "empty". Its right operand says whether the value must be empty (true) or
	// not (false).
	empty, _ := right.(bool)
	return ok && (n == 0) == empty, nil
}

func size(v any) (int, bool) {
	switch v := v.(type) {
	case string:
		return len(v), true
	case *List:
		return len(v.Items), true
	case *Map:
		return v.Len(), true
	}
	return 0, false
}

// kindOf returns a number that identifies the type of v, for the strict comparison operators === and !==.
func kindOf(v any) int {
	switch v.(type) {
	case nil:
		return 0
	case bool:
		return 1
	case string:
		return 2
	case *List:
		return 3
	case *Map:
		return 4
	}
	return 5
}

func ordered(left, right any) (int, bool) {
	if a, ok := left.(string); ok {
		b, ok := right.(string)
		return strings.Compare(a, b), ok
	}
	a, aOK := exact(left)
	b, bOK := exact(right)
	if !aOK || !bOK {
		return 0, false
	}
	return a.Cmp(b), true
}

// exact converts a number to a big.Float without rounding it.
func exact(v any) (*big.Float, bool) {
	switch n := v.(type) {
	case int64:
		return new(big.Float).SetInt64(n), true
	case *big.Int:
		return new(big.Float).SetInt(n), true
	}
	f, ok := Float(v)
	if !ok || f != f {
		return nil, false
	}
	return big.NewFloat(f), true
}

// equal compares two values. A number equals a string with the same digits.
func (r *reader) equal(left, right any, depth int) (bool, error) {
	if err := r.spend(1); err != nil {
		return false, err
	}
	if depth > MaxDepth {
		return false, ErrBudget
	}
	switch a := left.(type) {
	case nil:
		return right == nil, nil
	case bool:
		b, ok := right.(bool)
		return ok && a == b, nil
	case string:
		if b, ok := right.(string); ok {
			return a == b, nil
		}
		n, _ := number(a)
		if _, text := n.(string); text {
			return false, nil
		}
		order, ok := ordered(n, right)
		return ok && order == 0, nil
	case *List:
		b, ok := right.(*List)
		if !ok || len(a.Items) != len(b.Items) {
			return false, nil
		}
		for i := range a.Items {
			if same, err := r.equal(a.Items[i], b.Items[i], depth+1); !same || err != nil {
				return false, err
			}
		}
		return true, nil
	case *Map:
		b, ok := right.(*Map)
		if !ok || a.Len() != b.Len() {
			return false, nil
		}
		for _, m := range a.Members() {
			v, ok := b.Get(m.Name)
			if !ok {
				return false, nil
			}
			if same, err := r.equal(m.Value, v, depth+1); !same || err != nil {
				return false, err
			}
		}
		return true, nil
	}
	if _, text := right.(string); text {
		return r.equal(right, left, depth+1)
	}
	order, ok := ordered(left, right)
	return ok && order == 0, nil
}

func (r *reader) contains(list, v any) (bool, error) {
	l, ok := list.(*List)
	if !ok {
		return false, nil
	}
	for _, item := range l.Items {
		if same, err := r.equal(item, v, 0); same || err != nil {
			return same, err
		}
	}
	return false, nil
}

// overlap decides the operators subsetof, anyof and noneof.
func (r *reader) overlap(operator string, left, right any) (bool, error) {
	l, ok := left.(*List)
	if !ok {
		return false, nil
	}
	common := 0
	for _, item := range l.Items {
		in, err := r.contains(right, item)
		if err != nil {
			return false, err
		}
		if in {
			common++
		}
	}
	switch operator {
	case "subsetof":
		return common == len(l.Items), nil
	case "anyof":
		return common > 0, nil
	}
	return common == 0, nil
}
