package policy

import "strings"

// Elsewhere returns a warning for each resource that can't match the API on which a
// resource policy is saved, because it names another API, account, region or partition.
// Such a policy was often copied.
func (d *Document) Elsewhere(t Target) []Problem {
	if t.Partition == "" {
		t.Partition = PartitionOf(t.Region)
	}
	var out []Problem
	for i := range d.statements {
		s := &d.statements[i]
		for j, e := range s.resource.values {
			if part, own := t.differs(e.text); part != "" {
				at := indexed(s.path+"."+s.resource.name, s.resource.values, j)
				out = append(out, d.src.problem(at, e.offset, "%q can never match: this API's %s is %s; write execute-api:/stage/METHOD/path for resources of this API", e.text, part, own))
			}
		}
	}
	return out
}

// differs returns the first part of a resource that no request to the API can match, together with the
// API's own value for that part. It returns empty strings if there is no such part.
func (t *Target) differs(resource string) (part, own string) {
	if !strings.HasPrefix(resource, "arn:") {
		return "", ""
	}
	parts, n := splitARN(resource)
	if n < arnParts || parts[servicePart] != invokeService {
		// Skip wildcards that span parts, and resources of other services, which Validate reports.
		return "", ""
	}
	for _, p := range []struct {
		name, pattern, own string
	}{
		{"partition", parts[1], t.Partition}, {"region", parts[3], t.Region}, {"account", parts[accountPart], t.Account},
	} {
		if pattern := parsePattern(p.pattern, true, false); !pattern.match(p.own, nil) {
			return p.name, p.own
		}
	}
	// Only the ID's literal text can be compared, because a wildcard may extend into the path.
	id := parts[arnColon]
	if end := strings.IndexAny(id, "/*?$"); end >= 0 && id[end] != '/' {
		if !strings.HasPrefix(t.APIID, id[:end]) {
			return "id", t.APIID
		}
	} else if id, _, _ = strings.Cut(id, "/"); id != t.APIID {
		return "id", t.APIID
	}
	return "", ""
}
