package access

import (
	"cmp"
	"maps"
	"slices"

	"github.com/posternhq/postern/dataplane/route/destination"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Sender is the sender of a traced request.
type Sender struct {
	// Name identifies a VPC, an instance, a function, a network interface or the internet.
	Name, Subnet string
	Groups       []string
	// Signer is the name or ARN of the role or user that signs the request, or "".
	Signer string
	// HasNewGroup is set for a client in a VPC that brings a security group of its own.
	HasNewGroup bool
	// isOutside is set if Name is the ID of an endpoint or a VPC that the cluster lacks.
	isOutside bool
}

// HasOtherGroups reports whether an imagined client has other security groups than its VPC's default group.
func (c Sender) HasOtherGroups() bool { return len(c.Groups) > 0 || c.HasNewGroup }

func (c Sender) request(target string) *adminv1.ExplainConnectionRequest {
	return &adminv1.ExplainConnectionRequest{
		Client:           c.Name,
		Subnet:           c.Subnet,
		SecurityGroups:   c.Groups,
		NewSecurityGroup: c.HasNewGroup,
		Outside:          c.isOutside,
		Signer:           c.Signer,
		Target:           target,
	}
}

// Method is a deployed method.
type Method struct{ Verb, Path string }

func (m Method) String() string { return m.Verb + " " + m.Path }

// AnyVerbs lists the verbs that a method ANY accepts.
var AnyVerbs = []string{"GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"}

// verbs returns the verbs of the requests that match the method.
func (m Method) verbs() []string {
	if m.Verb == "ANY" {
		return AnyVerbs
	}
	return []string{m.Verb}
}

var pathParameter = pattern.Lazy(`\{[^}]*\}`)

// Example returns a request that matches the method.
func (m Method) Example() Request {
	return Request{Verb: m.verbs()[0], path: destination.ExamplePath(m.Path), Method: m}
}

// Request is a request to a stage.
type Request struct {
	// path begins after the stage's name, and query with a question mark.
	Verb, path, query string
	headers           map[string]string
	// Method is the method that the request matches. It is zero for an example of a policy.
	Method Method
	// fillsBackendPath is set if the path of the integration's request depends on this request.
	fillsBackendPath bool
	// admitted is set if the trace is to pass over the steps that check the caller.
	admitted bool
	// standby is set if the trace is to follow every address that the name can have.
	standby bool
	// RuleHeader names a header that the request has only to meet a listener rule, or is "".
	RuleHeader string
	// signer is the ARN of a role that signs the request in place of the client's signer, or "".
	signer string
}

// Trace explains a request to an API under one name.
func (explain Explainer) Trace(api string, client Sender, name Name, r Request) (*Trace, error) {
	scheme := "https://"
	if name.plainHTTP {
		scheme = "http://"
	}
	request := client.request(scheme + name.Host + name.PathFor(r) + r.query)
	request.Method = r.Verb
	request.Admitted = r.admitted
	request.Survey = r.standby
	request.Insecure = name.isUnverified
	request.Signer = cmp.Or(r.signer, client.Signer)
	request.Headers = map[string]string{}
	maps.Copy(request.Headers, r.headers)
	maps.Copy(request.Headers, name.headers)
	response, err := explain(request)
	if err != nil {
		return nil, err
	}
	t := judge(api, response)
	t.Question = request
	for _, path := range t.Paths {
		if name.isDiverted(api, path.ConnectionPath) {
			t.markDiverted(path)
		}
	}
	return t, nil
}

// Command returns the command that shows the trace of a request.
func Command(r *adminv1.ExplainConnectionRequest) string {
	words := []string{"postern", "vpc", "why", r.GetClient(), r.GetTarget()}
	if r.GetMethod() != "" {
		words = append(words, "-X", r.GetMethod())
	}
	for _, name := range slices.Sorted(maps.Keys(r.GetHeaders())) {
		for _, value := range headerlines.Values(r.GetHeaders()[name]) {
			words = append(words, "-H", name+": "+value)
		}
	}
	if r.GetSubnet() != "" {
		words = append(words, "--subnet", r.GetSubnet())
	}
	for _, group := range r.GetSecurityGroups() {
		words = append(words, "--security-group", group)
	}
	if r.GetNewSecurityGroup() {
		words = append(words, "--new-group")
	}
	if r.GetOutside() {
		words = append(words, "--outside")
	}
	if r.GetInsecure() {
		words = append(words, "--insecure")
	}
	if r.GetSigner() != "" {
		words = append(words, "--as", r.GetSigner())
	}
	if r.GetAdmitted() {
		words = append(words, "--admitted")
	}
	if r.GetSurvey() {
		words = append(words, "--standby")
	}
	return wording.ShellWords(words)
}

// Parameters returns the parameters in the method's path, with their braces.
func (m Method) Parameters() []string { return pathParameter().FindAllString(m.Path, -1) }
