package main

import (
	"math/rand/v2"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

const (
	// maxPolicy is AWS's limit on the length of a resource policy.
	maxPolicy = 8192
	// longValue is the length of a header or path. A private API accepts 8,000 bytes of headers in total, and a URL
	// of 8,192 bytes.
	longValue = 7900
)

// worstRows returns policies of the maximum size whose patterns nearly match at every position of a long value.
func worstRows() (rows []row) {
	long := strings.Repeat("a", longValue)
	// everyLiteral contains the literal of each entry, so that no filter can exclude a pattern by its literal.
	var everyLiteral string
	for i := range 26 * 26 {
		everyLiteral += expand("$short", i)
	}
	for _, s := range []shape{
		{"questions", "*a?a?ab$short*", long},
		{"questions-present", "*a?a?a?$short*", everyLiteral + long[len(everyLiteral):]},
		{"short-questions", "*a?b*", "b" + long},
		{"long-questions", "*" + strings.Repeat("a?", 1900) + "b*", "b" + long},
		{"only-questions", "*" + strings.Repeat("?", 1900) + "b*", "b" + strings.Repeat("é", longValue/2)},
		{"literals", "*aaaaaaaa$short*", long},
		{"long-literals", "*" + long[:100] + "b" + long[:100] + "*", long},
		{"stars", "*$short*aa-*", "aa-" + everyLiteral + long[len(everyLiteral):]},
		{"variables", "*${aws:Referer}$short*", long[:longValue*2/3]},
		{"variables-questions", "*?${aws:Referer}?b*", "b" + long[:longValue*2/3]},
	} {
		route := shape{pattern: "arn:*:*:*:*:" + s.pattern, value: apiARN + "prod/GET/" + s.value}
		rows = append(rows,
			worstRow("worst/header/"+s.name, form{s, "StringLike", agentKey}),
			worstRow("worst/path/"+s.name, form{route, "Resource", ""}))
	}
	return rows
}

func worstRow(name string, f form) row {
	return row{name, func(*rand.Rand) input {
		q := newQuery(false)
		f.setValue(q, 0)
		if strings.Contains(f.pattern, "aws:Referer") {
			q.Context["aws:Referer"] = policy.Values{strings.Repeat("a", longValue/3)}
		}
		fill := func(count int) []byte {
			entries := make([]int, count)
			for i := range entries {
				entries[i] = i % (26 * 26)
			}
			return marshalPolicy([]statement{newStatement("Allow").with(f, entries...)})
		}
		first := len(fill(1))
		count := 1 + (maxPolicy-first)/(len(fill(2))-first)
		return input{document: fill(count), queries: []*policy.Query{q}}
	}}
}
