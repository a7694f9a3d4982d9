package check

import (
	"testing"

	"github.com/posternhq/postern/chaos/history"
)

func TestContentIsDurable(t *testing.T) {
	tests := []struct {
		name     string
		download history.Line
		violated bool
	}{
		{"the same content", history.Line{Outcome: history.OK, Value: "a"}, false},
		{"other content", history.Line{Outcome: history.OK, Value: "b"}, true},
		{"no such object", history.Line{Outcome: history.Refused}, true},
		{"no response", history.Line{Outcome: history.Unknown, Client: history.Settle}, false},
		{"no copy within reach during the run", history.Line{Outcome: history.Unknown, Value: history.Lost}, false},
		{"no copy at the end", history.Line{Outcome: history.Unknown, Value: history.Lost, Client: history.Settle}, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := New(Config{})
			c.Add(history.Line{Kind: history.Upload, Key: "k", Value: "a", Outcome: history.OK, Call: 1, Return: 2})
			download := test.download
			download.Kind = history.Download
			download.Key = "k"
			download.Call = 3
			download.Return = 4
			c.Add(download)
			if v := c.Verdict(1); (v.Result == Violated) != test.violated {
				t.Errorf("the verdict is %+v", v)
			}
		})
	}
}
