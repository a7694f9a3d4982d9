package access

import (
	"strings"
	"unicode"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	"github.com/posternhq/postern/internal/aws/stackreason"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// StandIn is a resource that exists on AWS, but not in the cluster. Only its references show whether requests pass it.
type StandIn struct {
	// Subject is the type of a stack's resource, or Terraform's address. Name identifies the resource in a sentence.
	Subject, Name string
	// words holds the IDs, host names and addresses that the resource's arguments may refer to.
	words []string
	// carriesTraffic is set if the type can add or remove a way through a network, rather than only live in it.
	carriesTraffic bool
	// MayBringCallers is set if the type leads callers into a network, whose rules may admit only those callers.
	MayBringCallers bool
}

func (s *Survey) readStandIns(ofRequest []*adminv1.StandIn) (all []StandIn) {
	add := func(subject, name, kind, arguments string) {
		if traits := resourcetype.Of(kind); !traits.Has(resourcetype.Passive) {
			all = append(all, StandIn{
				Subject:         subject,
				Name:            name,
				words:           wordsOf(arguments),
				carriesTraffic:  traits.Has(resourcetype.Carries),
				MayBringCallers: traits.Has(resourcetype.BringsCallers),
			})
		}
	}
	for record := range s.View.All(statev1.Type_TYPE_STACK_RESOURCE) {
		r := record.GetStackResource()
		// Filters, and the resources that have failed, have doubts of their own.
		hasOwnDoubt := leniency.IsFilter(r.GetType()) || stackreason.Parse(r.GetReason()).Abandoned != ""
		if s.IsVisible(record) && leniency.IsLeftOut(r) && !hasOwnDoubt {
			add(r.GetType(), r.GetLogicalId(), r.GetType(), r.GetState().GetProperties())
		}
	}
	for _, r := range ofRequest {
		add(r.GetSubject(), r.GetSubject(), r.GetType(), r.GetArguments())
	}
	return all
}

// wordsOf splits text at the punctuation of JSON, URLs and ARNs. The host names of APIs and endpoints also yield their IDs.
func wordsOf(text string) (words []string) {
	isSeparator := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune(".-_", c)
	}
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		words = append(words, hostOfRecord(word))
		if label, _, isOfAPI := strings.Cut(word, ".execute-api."); isOfAPI {
			api, _, _ := strings.Cut(label, "-vpce-")
			words = append(words, api, endpointID().FindString(label))
		}
	}
	return words
}

var endpointID = pattern.Lazy(`vpce-[0-9a-f]+`)

// parts maps a word that refers to a part of the way to a stage to a description of that part.
type parts map[string]string

// add adds the IDs, names and ARNs of a part. The last segment of an ARN stands for the ARN.
func (p parts) add(description string, references ...string) {
	for _, reference := range references {
		if word := hostOfRecord(reference[strings.LastIndexByte(reference, '/')+1:]); word != "" && p[word] == "" {
			p[word] = description
		}
	}
}

// Reference says that a stand-in refers to a part of the way to a stage.
type Reference struct {
	StandIn
	Part string
}

// StandInsOnTheWay returns the stand-ins through which requests may reach the stage on AWS, or that may stop them.
func (r *StageResult) StandInsOnTheWay() (found []Reference) {
	if len(r.survey.standIns) == 0 {
		return nil
	}
	entries, network := r.partsOfWay()
	for _, s := range r.survey.standIns {
		for _, word := range s.words {
			part := entries[word]
			if part == "" && s.carriesTraffic {
				part = network[word]
			}
			if part != "" {
				found = append(found, Reference{s, part})
				break
			}
		}
	}
	return found
}

// partsOfWay returns the places that accept requests for the stage, and the networks and roles around them.
func (r *StageResult) partsOfWay() (entries, network parts) {
	s := r.survey
	entries, network = parts{}, parts{}
	addHost := func(description, host string) {
		entries.add(description, append(s.records().leadingTo(host), host)...)
	}
	addToNetwork := func(ids ...string) {
		for _, id := range ids {
			network.add(id, id)
		}
	}
	entries.add("the API "+r.API.Label, r.API.ID)
	for _, name := range r.Names {
		description := "the API " + r.API.Label
		if name.IsCustom {
			description = "the name " + name.Host
		}
		addHost(description, name.Host)
		for _, target := range name.targets {
			addHost(description, target)
		}
	}
	for _, e := range s.network.endpoints {
		if !r.API.IsPrivate || !e.serves(r.API) {
			continue
		}
		description := "the endpoint " + s.Label(e.GetVpcEndpointId())
		entries.add(description, e.GetVpcEndpointId())
		addHost(description, e.host)
		for _, eni := range e.interfaces {
			entries.add(description, eni.GetNetworkInterfaceId())
			addHost(description, eni.GetPrivateIpAddress())
			addToNetwork(eni.GetVpcId(), eni.GetSubnetId())
		}
		for _, g := range e.GetGroups() {
			addToNetwork(g.GetGroupId())
		}
	}
	for _, l := range s.network.listeners {
		if !r.API.IsPrivate {
			break
		}
		b := l.balancer.GetBalancer()
		description := "the load balancer " + s.Label(b.GetLoadBalancerName())
		addHost(description, l.host)
		entries.add(description, append(balancing.Groups(l.balancer), b.GetLoadBalancerArn())...)
		addToNetwork(b.GetVpcId())
	}
	for _, a := range r.AttemptsByName() {
		addToNetwork(a.networkIDs()...)
	}
	for _, d := range r.Deployments {
		for _, m := range d.Methods {
			addToNetwork(m.GetMethodIntegration().GetCredentials(), d.AuthorizerOf(m).GetAuthorizerCredentials())
		}
	}
	// A passing hop does not name its network ACLs.
	for acl := range s.View.All(statev1.Type_TYPE_NETWORK_ACL) {
		if vpc, id, _ := strings.Cut(acl.GetKey().GetId(), "/"); network[vpc] != "" {
			addToNetwork(id)
		}
	}
	return entries, network
}

var ruleHolderID = pattern.Lazy(`\b(sg|rtb|acl|pcx|tgw|tgw-rtb|tgw-attach)-[0-9a-f]+`)

// networkIDs returns the IDs of the network resources that decide an attempt, and the name of the role that signs it.
func (a *Attempt) networkIDs() (ids []string) {
	for _, p := range a.Paths {
		for _, h := range p.GetHops() {
			ids = append(ids, ruleHolderID().FindAllString(h.GetSubject()+" "+h.GetLeadsTo(), -1)...)
		}
	}
	if a.Arrives() && a.Client.Caller.VPC != nil {
		ids = append(ids, a.Client.Caller.NetworkID(), a.Client.Subnet)
	}
	if a.Arrives() && a.Client.role != nil && a.Stage.hasMethod(DeployedMethod.requiresSignature) {
		ids = append(ids, a.Client.role.name)
	}
	return ids
}
