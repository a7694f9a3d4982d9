package policyedge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/pattern"
)

var methodARN = pattern.Lazy(`^arn:[\w-]+:execute-api:([\w-]+):(\d{12}):(\w+)/([\w-]+)/([A-Z]+)(/.*)?$`)

// call is a request that is to be sent to the edge.
type call struct {
	// position is the index in Config.Requests.
	position int
	// wanted is the request as it was given, with its condition keys in lower case. effects has each subject's decision.
	wanted  *policy.Query
	effects []policy.Effect
	// seen is the request as the edge sees it, and request is its parsed form.
	seen    *policy.Query
	request *policy.Request

	stage  stage
	client *traffic.Client
	// obstacle is the reason why the request cannot be sent, or nil.
	obstacle error
}

func newCall(position int, q *policy.Query, subjects []*subject) (*call, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	wanted, err := policy.ParseQuery(replacePlaceholders(text))
	if err != nil {
		return nil, err
	}
	keys := map[string]policy.Values{"aws:securetransport": {"true"}}
	for name, values := range wanted.Context {
		keys[strings.ToLower(name)] = values
	}
	wanted.Context = keys
	r, err := wanted.Request()
	if err != nil {
		return nil, err
	}
	if r.Time.IsZero() {
		r.Time = time.Now()
	}
	return &call{position: position, wanted: wanted, effects: effectsOf(subjects, r)}, nil
}

// value returns the first wanted value of a condition key, or "". The key is in lower case.
func (c *call) value(key string) string { return cmp.Or(c.wanted.Context[key]...) }

func (c *call) isSigned() bool { return c.seen.Principal != "" }

// connect creates everything that a call needs, and gives the call its client.
func (l *lab) connect(ctx context.Context, c *call) error {
	if action := cmp.Or(c.wanted.Action, policy.DefaultAction); !strings.EqualFold(action, policy.DefaultAction) {
		return fmt.Errorf("the action is %s, but a call of an API has %s", action, policy.DefaultAction)
	}
	parts := methodARN().FindStringSubmatch(c.wanted.Resource)
	if parts == nil {
		return fmt.Errorf("%s is not of the form arn:aws:execute-api:REGION:ACCOUNT:API/STAGE/METHOD/PATH", c.wanted.Resource)
	}
	c.stage = stage{region: parts[1], account: parts[2], api: parts[3], name: parts[4]}
	path := cmp.Or(parts[6], "/")
	if parsed, err := url.Parse(path); err != nil || parsed.EscapedPath() != path {
		path = (&url.URL{Path: path}).EscapedPath()
	}
	request := traffic.Request{
		Method: parts[5],
		Host:   c.stage.api + ".execute-api." + c.stage.region + ".amazonaws.com",
		Path:   "/" + c.stage.name + path,
		// The empty value keeps the client from sending its own user agent.
		Header: http.Header{"User-Agent": {""}},
	}
	c.seen = &policy.Query{
		Resource: strings.TrimSuffix(c.wanted.Resource, parts[6]) + path,
		Context: map[string]policy.Values{
			"aws:securetransport": {"true"},
			"aws:currenttime":     {time.Now().UTC().Format(time.RFC3339)},
		},
	}
	for key, header := range map[string]string{"aws:useragent": "User-Agent", "aws:referer": "Referer"} {
		if value := strings.TrimSpace(c.value(key)); value != "" {
			request.Header.Set(header, value)
			c.seen.Context[key] = policy.Values{value}
		}
	}
	dial, err := l.placeClient(ctx, c)
	if err != nil {
		return err
	}
	if request.Sign, err = l.chooseCaller(ctx, c); err != nil {
		return err
	}
	if err := l.createStage(ctx, c.stage); err != nil {
		return err
	}
	c.client = traffic.New(traffic.Config{Request: request, Addresses: []string{l.address}, Dial: dial, Roots: l.roots})
	return nil
}

// adopt makes seen the request that the edge sees. It returns an error if that would change a policy's decision.
func (l *lab) adopt(c *call, seen *policy.Query) error {
	r, err := seen.Request()
	if err != nil {
		return err
	}
	if slices.Equal(effectsOf(l.subjects, r), c.effects) {
		c.seen = seen
		c.request = r
		return nil
	}
	names := map[string]bool{}
	for _, s := range l.subjects {
		doc := s.program.Document()
		for i := range doc.Statements() {
			for _, condition := range doc.View(i).Conditions {
				if !slices.Equal(seen.Context[condition.Key], c.wanted.Context[condition.Key]) {
					names[condition.Name] = true
				}
			}
		}
	}
	return fmt.Errorf("the decision depends on %s, which would differ in a real call of a %s API",
		cmp.Or(strings.Join(slices.Sorted(maps.Keys(names)), " or "), "the caller, the time or the path"),
		strings.ToLower(l.endpointType))
}
