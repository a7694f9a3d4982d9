package fault

import (
	"net/url"
	"strings"
	"testing"
)

func TestSelectorsInArguments(t *testing.T) {
	for want, arguments := range map[string][]string{
		"api shop POST /orders status 503 first 2":       {"api", "shop", "post", "/orders", "status", "503", "first", "2"},
		"api shop/prod /pets/{id} slow 2s 10%":           {"api shop/prod /pets/{id} slow 2s 10%"},
		"api all header X-Test=a=b down":                 {"api", "all", "header", "X-Test=a=b", "down"},
		`api all header "X-Test=test[1, 2]" down`:        {"api", "all", "header", "X-Test=test[1, 2]", "down"},
		`api "my shop" "/a,b/*" header "A=\"b\" c" down`: {"api", "my shop", "/a,b/*", "header", `A="b" c`, "down"},
	} {
		for _, arguments := range [][]string{arguments, {want}} {
			if got, err := ParseArguments(arguments); err != nil || got.String() != want {
				t.Errorf("ParseArguments(%q) = %s, %v, want %s", arguments, got, err, want)
			}
		}
	}
}

func TestRefusedSelectors(t *testing.T) {
	for text, want := range map[string]string{
		"api shop pets down":                               selectorSyntax,
		"api shop /pets GET down":                          selectorSyntax,
		"api shop down /pets":                              selectorSyntax,
		"api shop header X-Test=a,b down":                  "needs double quotes",
		"api shop GET":                                     "the effect is missing",
		"function f /pets down":                            "only an api fault",
		"api shop /pets?a=1 down":                          "no query",
		"api shop /a//b down":                              "empty segment",
		"api shop /a{id} down":                             "whole segment",
		"api shop /*/a down":                               "must come last",
		"api shop /{a+}/b down":                            "must come last",
		"api shop /a*b down":                               "must come last",
		"api shop header down":                             "NAME=VALUE",
		"api shop header X-Test= down":                     "NAME=VALUE",
		"api shop header X:Test=a down":                    "NAME=VALUE",
		`api shop header "X-Test=a " down`:                 "NAME=VALUE",
		`api shop header "X-Test=\x1b[2J" down`:            "printable",
		"api shop /" + strings.Repeat("a", 1024) + " down": "at most 1024 bytes",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) returned %v, want %q", text, err, want)
		}
	}
}

func TestOnlyTheSameSelectorReplaces(t *testing.T) {
	groups := [][]string{
		{""},
		{"/"},
		{"/*"},
		{"GET", "get"},
		{"/pets/{id}", "/pets/{name}/", "ANY /pets/{id}"},
		{"/pets/{id+}"},
		{"GET /pets/{id}"},
		{"header X-Test=a", "header x-test=a"},
		{"header X-Test=A"},
		{`header "X-Test=a b/?#"`},
	}
	groupOfID := map[string]int{}
	for i, group := range groups {
		for _, selector := range group {
			f, err := Parse("api shop " + selector + " down")
			if err != nil {
				t.Fatal(err)
			}
			id := strings.TrimPrefix(f.OutageID(), "api/")
			if earlier, exists := groupOfID[id]; exists && earlier != i || url.PathEscape(id) != id {
				t.Errorf("%s has the ID %s, which needs quotes or belongs to %q", f, id, groups[earlier])
			}
			groupOfID[id] = i
		}
	}
	if len(groupOfID) != len(groups) {
		t.Errorf("got the IDs %v for %d selectors", groupOfID, len(groups))
	}
}
