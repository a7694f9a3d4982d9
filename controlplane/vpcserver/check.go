package vpcserver

import (
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/dnsprop/rdata"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// fullName returns the private name of a server, with a trailing dot.
func fullName(text string) (string, error) {
	text = strings.ToLower(strings.TrimSuffix(text, "."))
	for label := range strings.SplitSeq(text, ".") {
		odd := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_' }
		if label == "" || len(label) > 63 || strings.ContainsFunc(label, odd) || strings.Trim(label, "-") != label {
			return "", apierr.BadRequest(
				"Invalid name %q: a server's name consists of letters, digits and hyphens, such as orders or orders.example.com",
				text)
		}
	}
	if !strings.Contains(text, ".") {
		return text + "." + route53.PlainDomain, nil
	}
	if _, err := netip.ParseAddr(text); err == nil {
		return "", apierr.BadRequest("Invalid name %q: the VPC chooses the address; give a name, such as orders", text)
	}
	name, err := rdata.Name(text)
	if err != nil {
		return "", apierr.BadRequest("Invalid name %q: %v", text, err)
	}
	return name, nil
}

func checkPorts(ports []*statev1.ServerPort) error {
	if len(ports) > maxPorts {
		return apierr.BadRequest("Invalid ports: %d are more than a server's maximum of %d", len(ports), maxPorts)
	}
	for _, p := range ports {
		bind, err := netip.ParseAddrPort(p.GetBind())
		if p.GetPort() == 0 || p.GetPort() > 65535 || err != nil || !bind.Addr().IsLoopback() {
			return apierr.BadRequest("Invalid port %d at %q: must be from 1 to 65535, at a loopback address with a port",
				p.GetPort(), p.GetBind())
		}
	}
	return nil
}

func samePorts(a, b []*statev1.ServerPort) bool {
	return slices.EqualFunc(a, b, func(a, b *statev1.ServerPort) bool { return proto.Equal(a, b) })
}
