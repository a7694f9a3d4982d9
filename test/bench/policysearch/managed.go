package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

type managedPolicy struct{ Document json.RawMessage }

func readManaged(path string) (map[string]managedPolicy, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	reader, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	}
	policies := map[string]managedPolicy{}
	if bytes.HasPrefix(content, []byte("{")) {
		err := json.Unmarshal(content, &policies)
		return policies, err
	}
	for line := range bytes.Lines(content) {
		fields := bytes.SplitN(bytes.TrimSpace(line), []byte(" "), 6)
		if len(fields) != 6 {
			return nil, fmt.Errorf("%s: each line needs a path, a name, a version, two dates and a policy", path)
		}
		policies[string(fields[1])] = managedPolicy{fields[5]}
	}
	return policies, nil
}

// managedRows returns two rows for each policy: one with calls of an API, and one with the policy's own actions.
func managedRows(path string) ([]row, error) {
	policies, err := readManaged(path)
	if err != nil {
		return nil, err
	}
	var rows []row
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		document := policies[name].Document
		invoke := func(*rand.Rand) input {
			return input{document, true, slices.Repeat([]*policy.Query{newQuery(true)}, requestsPerRow)}
		}
		other := func(random *rand.Rand) input { return input{document, true, ownQueries(random, document)} }
		rows = append(rows, row{"managed/" + name + "/invoke", invoke}, row{"managed/" + name + "/other", other})
	}
	return rows, nil
}

// ownQueries returns requests for the actions and resources that a policy names. A quarter of the requests have an
// action that few policies allow.
func ownQueries(random *rand.Rand, document []byte) (queries []*policy.Query) {
	type elements struct{ Action, Resource policy.Values }
	var list struct{ Statement []elements }
	if json.Unmarshal(document, &list) != nil || len(list.Statement) == 0 {
		// Statement may be a single object. Compiling the document reports any other error.
		var one struct{ Statement elements }
		_ = json.Unmarshal(document, &one)
		list.Statement = []elements{one.Statement}
	}
	fill := strings.NewReplacer("*", "example", "?", "x")
	for i := range requestsPerRow {
		s := pick(random, list.Statement)
		q := newQuery(true)
		q.Action = "ec2:DeleteVpcEndpoints"
		if len(s.Action) > 0 && i%4 != 0 {
			q.Action = fill.Replace(pick(random, s.Action))
		}
		if len(s.Resource) > 0 {
			resource := fill.Replace(pick(random, s.Resource))
			if new(policy.Request).SetResource(resource) {
				q.Resource = resource
			}
		}
		queries = append(queries, q)
	}
	return queries
}
