package admin

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// explainDestination is like explainName, but also accepts the targets and the callers of other commands.
func (a *server) explainDestination(ctx context.Context, given *dnsv1.Question) (*adminv1.ExplainNameResponse, error) {
	if given == nil {
		return a.explainName(ctx, given)
	}
	v := a.cfg.Cluster.StaleView()
	caller := service.CallerOf(ctx)
	question := proto.CloneOf(given)
	var err error
	if question.Name, err = a.hostOf(v, caller, given.GetName()); err != nil {
		return nil, err
	}
	answer, refusal := a.explainName(ctx, question)
	if refusal == nil || question.GetPlace() == "" {
		return answer, refusal
	}
	// The DNS servers' own names of places take precedence.
	if question.Place, err = a.placeOf(v, caller, given.GetPlace()); err != nil {
		return nil, err
	}
	if question.GetPlace() == given.GetPlace() {
		return nil, refusal
	}
	return a.explainName(ctx, question)
}

// hostOf returns the host name of a target. It returns a DNS name unchanged.
func (a *server) hostOf(v *state.View, c service.Caller, text string) (string, error) {
	// The name of a reverse zone can contain a slash.
	if strings.HasSuffix(strings.ToLower(strings.TrimSuffix(text, ".")), ".arpa") {
		return text, nil
	}
	to := a.scope(v, c).Destination(text)
	if to.URL != "" {
		u, err := url.Parse(to.URL)
		if err != nil || u.Hostname() == "" {
			return "", apierr.BadRequest("Invalid URL %q", text)
		}
		return u.Hostname(), nil
	}
	if text == "" || to.API == "" && strings.Contains(text, ".") {
		return text, nil
	}
	api, err := a.scope(v, c).API(cmp.Or(to.API, text))
	switch {
	case err == nil:
		return lookup.DefaultHost(api), nil
	case lookup.IsNotFound(err) && (to.API == "" || strings.Contains(to.Stage, ".")):
		return text, nil
	}
	return "", err
}

// placeOf returns the DNS place of a caller, which may be followed by a zone. It returns other names unchanged.
func (a *server) placeOf(v *state.View, c service.Caller, name string) (string, error) {
	if name == lookup.Internet {
		return "public", nil
	}
	for _, end := range []int{len(name), max(0, strings.LastIndex(name, "/"))} {
		vpc, err := a.scope(v, c).VPC(name[:end])
		if err == nil {
			return vpc.GetVpc().GetVpc().GetVpcId() + name[end:], nil
		}
		if !lookup.IsNotFound(err) {
			return "", err
		}
	}
	return name, nil
}
