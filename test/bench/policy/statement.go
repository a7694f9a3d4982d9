package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// statement is one statement of a workload's policy, parsed independently of Postern's parser. The other
// evaluators are built from it. Its parser rejects every part of the policy language that no workload uses,
// because an ignored part would silently go unevaluated.
type statement struct {
	deny bool
	// principals lists the statement's principals. Nil means everyone.
	principals []string
	resources  []string
	conditions []condition
}

type condition struct {
	operator, key string
	values        []string
	// seconds is the value of a date condition, as a Unix time.
	seconds int64
}

func readCondition(operator, key string, values []string) (condition, error) {
	c := condition{operator: operator, key: key, values: values}
	if !supported(c) {
		return c, fmt.Errorf("%s on %s with %q is not supported", operator, key, values)
	}
	if key != "aws:CurrentTime" {
		return c, nil
	}
	at, err := time.Parse(time.RFC3339, values[0])
	c.seconds = at.Unix()
	return c, err
}

// compareTime returns a date condition as a comparison of integers, which CEL, Cedar and Rego write alike.
func (c condition) compareTime(subject string) string {
	if c.operator == "DateLessThan" {
		return fmt.Sprintf("%s < %d", subject, c.seconds)
	}
	return fmt.Sprintf("%s > %d", subject, c.seconds)
}

// cutTenantRoute returns the route of a resource of the form API*ROUTE${aws:PrincipalTag/tenant}/*. The workloads
// use variables in no other form.
func cutTenantRoute(resource string) (route string, ok bool) {
	route, anyStage := strings.CutPrefix(resource, apiARN+"*")
	route, hasTenant := strings.CutSuffix(route, "${aws:PrincipalTag/tenant}/*")
	return route, anyStage && hasTenant && !strings.ContainsAny(route, "*?$")
}

// onlyAction is the only action in the workloads.
const onlyAction = "execute-api:Invoke"

func readStatements(document []byte) ([]statement, error) {
	var d struct {
		Version   string
		Statement []struct {
			Sid, Effect string
			Principal   json.RawMessage
			Action      string
			Resource    list
			Condition   map[string]map[string]list
		}
	}
	dec := json.NewDecoder(bytes.NewReader(document))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&d); err != nil {
		return nil, fmt.Errorf("read policy: %w", err)
	}
	out := make([]statement, len(d.Statement))
	for i, from := range d.Statement {
		s := &out[i]
		s.deny, s.resources = from.Effect == "Deny", from.Resource
		if from.Action != onlyAction {
			return nil, fmt.Errorf("statement %d: action %s", i, from.Action)
		}
		if string(from.Principal) != `"*"` {
			var named struct{ AWS list }
			if err := json.Unmarshal(from.Principal, &named); err != nil || len(named.AWS) == 0 {
				return nil, fmt.Errorf("statement %d: principal %s", i, from.Principal)
			}
			s.principals = named.AWS
		}
		for operator, keys := range from.Condition {
			for key, values := range keys {
				c, err := readCondition(operator, key, values)
				if err != nil {
					return nil, fmt.Errorf("statement %d: %w", i, err)
				}
				s.conditions = append(s.conditions, c)
			}
		}
		slices.SortFunc(s.conditions, func(a, b condition) int {
			return cmp.Or(conditionCost(a)-conditionCost(b), cmp.Compare(a.operator, b.operator))
		})
		for _, r := range s.resources {
			_, hasTenant := cutTenantRoute(r)
			if strings.ContainsAny(r, "?$") && !hasTenant || !strings.HasPrefix(r, apiARN) {
				return nil, fmt.Errorf("statement %d: resource %s", i, r)
			}
		}
	}
	if len(out) == 0 {
		return nil, errors.New("a policy without statements")
	}
	return out, nil
}

// apiARN is the prefix of every resource in every workload.
const apiARN = "arn:aws:execute-api:us-east-1:111122223333:abcde12345/"

func supported(c condition) bool {
	key := c.key
	single := len(c.values) == 1 && !strings.ContainsAny(c.values[0], "?$")
	switch c.operator {
	case "StringLike":
		return single && key == "aws:UserAgent"
	case "ArnLike":
		// A caller's ARN has exactly five colons, so the other engines can match it as one string.
		return single && key == "aws:PrincipalArn"
	case "StringEqualsIgnoreCase":
		return single && key == "aws:PrincipalTag/team" && c.values[0] == strings.ToLower(c.values[0])
	case "DateGreaterThan", "DateLessThan":
		return single && key == "aws:CurrentTime"
	case "StringEquals", "StringNotEquals":
		return key == "aws:SourceVpce" || key == "aws:SourceVpc" || key == "aws:PrincipalArn"
	case "IpAddress", "NotIpAddress":
		return key == "aws:VpcSourceIp"
	case "Bool":
		return key == "aws:SecureTransport"
	}
	return false
}

// conditionCost orders cheap conditions first, for contenders that evaluate them
// in order.
func conditionCost(c condition) int {
	switch c.operator {
	case "IpAddress", "NotIpAddress":
		return len(c.values) * 10
	}
	return 1
}

// list is a string or a list of strings.
type list []string

func (l *list) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '"' {
		*l = make(list, 1)
		return json.Unmarshal(b, &(*l)[0])
	}
	return json.Unmarshal(b, (*[]string)(l))
}
