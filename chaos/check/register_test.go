package check

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/test/linearize"
)

// TestOrders compares the verdicts on short histories with those of a search through all orders.
func TestOrders(t *testing.T) {
	verdicts := map[Result]int{}
	for seed := range uint64(20_000) {
		random := rand.New(rand.NewPCG(seed, 2))
		lines := make([]history.Line, 2+random.IntN(7))
		for i := range lines {
			call := random.Int64N(20)
			l := history.Line{Kind: history.Write, Key: "r", Value: fmt.Sprint(i), Call: call, Return: call + 1 + random.Int64N(6), Outcome: history.OK}
			switch random.IntN(5) {
			case 0:
				l.Outcome = history.Unknown
			case 1, 2:
				l.Kind, l.Value = history.Read, fmt.Sprint(random.IntN(len(lines)))
			case 3:
				l.Kind, l.Value = history.Read, ""
			}
			lines[i] = l
		}

		c := New(Config{})
		c.Add(history.Line{Kind: history.Fault, Key: "1", Value: "process n1 kill", Members: []string{"n1"}})
		operations := make([]porcupine.Operation, len(lines))
		for i, l := range lines {
			c.Add(l)
			operations[i] = porcupine.Operation{ClientId: i, Call: l.Call, Return: l.Return, Input: linearize.Input{Kind: linearize.Write, Value: l.Value}, Output: linearize.Output{}}
			if l.Kind == history.Read {
				operations[i].Input, operations[i].Output = linearize.Input{Kind: linearize.Read}, linearize.Output{Value: l.Value}
			}
			if l.Outcome == history.Unknown {
				operations[i].Return, operations[i].Output = math.MaxInt64, linearize.Output{Unknown: true}
			}
		}
		want := Held
		if linearize.Judge(operations, time.Minute) == porcupine.Illegal {
			want = Violated
		}
		got := c.Verdicts()[1]
		if got.Result != want {
			t.Fatalf("seed %d: %s, want %s: %v\n%v", seed, got.Result, want, got.Evidence, lines)
		}
		verdicts[want]++
	}
	if verdicts[Held] < 1000 || verdicts[Violated] < 1000 {
		t.Errorf("the histories are too much alike: %v", verdicts)
	}
}
