package existing

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
)

// Misses watches the calls of a deployment, and remembers the resources that it may have missed: those that a failed
// request names, and those that a search has not found. It reads only the requests, the responses and the codes of errors.
// The zero value is ready to use, and is safe for concurrent use.
type Misses struct {
	mu     sync.Mutex
	missed []miss
	// created holds the resources that the deployment has created, even if it has deleted them again.
	created map[reference]bool
	// collisions lists the operations that failed because their resource existed.
	collisions []string
}

// reference names a resource by its ID, its ARN or its name. The id is empty for any resource of the kind.
type reference struct {
	kind *kind
	id   string
}

type miss struct {
	reference
	place Place
	// search describes the conditions of a search, and vpc is the ID of the VPC to which they limit it.
	search, vpc string
}

// maxMisses bounds the memory, and the length of the advice.
const maxMisses = 200

// Observe implements rpc.Observer.
func (m *Misses) Observe(ctx context.Context, method string, request, response proto.Message, err error) {
	caller := service.CallerOf(ctx)
	at := Place{caller.Account, caller.Region}
	operation := path.Base(method)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err != nil:
		m.observeFailure(at, operation, request, err)
	case hasPrefix(operation, "Create", "Import", "Publish", "Put", "Request"):
		m.observeCreation(request, response)
	case response != nil:
		m.observeSearch(at, request, response)
	}
}

func hasPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

func (m *Misses) add(one miss) {
	if _, inARN, _ := splitARN(one.id); inARN.Account != "" {
		one.place = inARN.or(one.place)
	}
	if one.kind == roles {
		one.id = path.Base(one.id)
	}
	if one.kind.isGlobal {
		one.place.Region = ""
	}
	if len(m.missed) < maxMisses && !belongsToCDKBootstrap(one.id) {
		m.missed = appendNew(m.missed, one)
	}
}

func (m *Misses) observeFailure(at Place, operation string, request proto.Message, err error) {
	failure := apierr.FromGRPC(err)
	switch {
	case status.Code(err) == codes.AlreadyExists:
		// Buckets are never loaded, so the files cannot cause their collisions.
		if operation == "PutParameter" || strings.HasPrefix(operation, "Create") && operation != "CreateBucket" {
			m.collisions = appendNew(m.collisions, operation)
		}
		return
	case failure.Kind == apierr.KindDryRun || strings.HasPrefix(operation, "Delete"):
		return
	}
	for _, r := range referencesIn(request) {
		// A function can name the layers of other accounts without their existing here.
		if _, owner, _ := splitARN(r.id); r.kind != layers || owner.Account == at.Account {
			m.add(miss{reference: r, place: at})
		}
	}
	if r := namedBy(request, failure.Code); r.id != "" && failure.Kind == apierr.KindNotFound {
		m.add(miss{reference: r, place: at})
	}
}

// namedBy returns the resource that a request names in a form that does not show the kind. code is that of the error.
func namedBy(request proto.Message, code string) reference {
	switch req := request.(type) {
	case *ssmv1.GetParameterRequest:
		return parameterNamed(req.GetName())
	case *lambdav1.GetLayerVersionRequest:
		return reference{layers, req.GetLayerName()}
	case interface{ GetRoleName() string }:
		return reference{roles, req.GetRoleName()}
	case interface{ GetId() string }:
		if code == "NoSuchHostedZone" {
			return reference{hostedZones, path.Base(req.GetId())}
		}
	}
	return reference{}
}

// parameterNamed drops the version or the label from a parameter's name.
func parameterNamed(name string) reference {
	if !strings.HasPrefix(name, "arn:") {
		name, _, _ = strings.Cut(name, ":")
	}
	return reference{parameters, name}
}

func (m *Misses) observeCreation(request, response proto.Message) {
	if m.created == nil {
		m.created = map[reference]bool{}
	}
	// A response can repeat the resources that its request refers to.
	given := referencesIn(request)
	made := slices.DeleteFunc(referencesIn(response), func(r reference) bool { return slices.Contains(given, r) })
	switch req := request.(type) {
	case *ssmv1.PutParameterRequest:
		made = append(made, parameterNamed(req.GetName()))
	case *lambdav1.PublishLayerVersionRequest:
		made = append(made, reference{layers, req.GetLayerName()})
	case *route53v1.CreateHostedZoneRequest:
		created, _ := response.(*route53v1.CreateHostedZoneResponse)
		made = append(made, reference{hostedZones, path.Base(created.GetHostedZone().GetId())})
	}
	for _, r := range made {
		if r.kind == roles {
			r.id = path.Base(r.id)
		}
		m.created[r] = true
		if !r.kind.isNetwork {
			// Tools list zones and certificates to learn whether they must create one.
			m.missed = slices.DeleteFunc(m.missed, func(one miss) bool { return one.reference == reference{kind: r.kind} })
		}
	}
}

// observeSearch notes a search without a result, or forgets it once it has one.
func (m *Misses) observeSearch(at Place, request, response proto.Message) {
	one := miss{place: at}
	var isFound bool
	switch res := response.(type) {
	case *ssmv1.GetParametersResponse:
		for _, name := range res.GetInvalidParameters() {
			m.add(miss{reference: parameterNamed(name), place: at})
		}
		return
	case *ssmv1.GetParametersByPathResponse:
		one.reference = reference{parameterPaths, request.(*ssmv1.GetParametersByPathRequest).GetPath()}
		isFound = len(res.GetParameters()) > 0
	case *lambdav1.ListLayerVersionsResponse:
		one.reference = reference{layers, request.(*lambdav1.ListLayerVersionsRequest).GetLayerName()}
		isFound = len(res.GetLayerVersions()) > 0
	case *acmv1.ListCertificatesResponse:
		one.kind = certificates
		isFound = len(res.GetCertificateSummaryList()) > 0
	case *route53v1.ListHostedZonesResponse:
		one = miss{reference: reference{kind: hostedZones}, place: Place{Account: at.Account}}
		isFound = len(res.GetHostedZones()) > 0
	case *route53v1.ListHostedZonesByNameResponse:
		name := request.(*route53v1.ListHostedZonesByNameRequest).GetDnsname()
		one = miss{reference: reference{kind: hostedZones}, place: Place{Account: at.Account}, search: name}
		isFound = slices.ContainsFunc(res.GetHostedZones(), func(z *route53v1.HostedZone) bool {
			return name == "" || canonical(z.GetName()) == canonical(name)
		})
	default:
		if one, isFound = m.searchOfEC2(at, request, response); one.kind == nil {
			return
		}
	}
	if isFound {
		m.missed = slices.DeleteFunc(m.missed, func(known miss) bool { return known == one })
	} else {
		m.add(one)
	}
}

// searchOfEC2 describes a Describe call with filters. The kind is nil for another call, and for one that searches among
// the deployment's own resources.
func (m *Misses) searchOfEC2(at Place, request, response proto.Message) (one miss, isFound bool) {
	filtered, hasFilters := request.(interface{ GetFilters() []*ec2v1.Filter })
	if !hasFilters || len(filtered.GetFilters()) == 0 {
		return miss{}, false
	}
	name := string(response.ProtoReflect().Descriptor().Name())
	i := slices.IndexFunc(kinds, func(k *kind) bool { return k.ec2 != nil && name == "Describe"+k.sources[0].key+"Response" })
	if i < 0 || slices.ContainsFunc(referencesIn(request), func(r reference) bool { return m.created[r] }) {
		return miss{}, false
	}
	one = miss{reference: reference{kind: kinds[i]}, place: at}
	var conditions []string
	for _, f := range filtered.GetFilters() {
		conditions = append(conditions, f.GetName()+"="+strings.Join(f.GetValues(), ","))
		if values := f.GetValues(); len(values) == 1 && ec2kind.VPC.Check(values[0]) == nil {
			one.vpc = values[0]
		}
	}
	slices.Sort(conditions)
	one.search = strings.Join(conditions, " and ")
	for field := range response.ProtoReflect().Range {
		isFound = isFound || field.IsList()
	}
	return one, isFound
}

// referencesIn returns the resources whose IDs or ARNs are the values of a message's fields, or items of a comma-separated
// value, as in the parameters of a stack.
func referencesIn(message proto.Message) (all []reference) {
	if message == nil {
		return nil
	}
	eachString(message.ProtoReflect(), func(text string) {
		// A longer string is a document, whose references need not exist.
		const maxList = 1024
		if len(text) > maxList {
			return
		}
		for word := range strings.SplitSeq(text, ",") {
			if k := kindOf(strings.TrimSpace(word)); k != nil {
				all = appendNew(all, reference{k, strings.TrimSpace(word)})
			}
		}
	})
	return all
}

// kindOf returns the kind of resource that an ID or an ARN belongs to, or nil.
func kindOf(word string) *kind {
	serviceName, _, resource := splitARN(word)
	layerName, _ := splitLayerARN(word)
	switch {
	case serviceName == "iam" && strings.HasPrefix(resource, "role/"):
		return roles
	case certificateID(word) != "":
		return certificates
	case layerName != "":
		return layers
	}
	for _, k := range kinds {
		if k.ec2 != nil && strings.HasPrefix(word, k.ec2.Prefix) && k.ec2.Check(word) == nil {
			return k
		}
	}
	return nil
}

func eachString(message protoreflect.Message, visit func(string)) {
	one := func(field protoreflect.FieldDescriptor, value protoreflect.Value) {
		if field.Kind() == protoreflect.StringKind {
			visit(value.String())
		} else if field.Message() != nil {
			eachString(value.Message(), visit)
		}
	}
	fields := message.Descriptor().Fields()
	for i := range fields.Len() {
		switch field := fields.Get(i); {
		case field.IsMap() || !message.Has(field):
		case field.IsList():
			list := message.Get(field).List()
			for j := range list.Len() {
				one(field, list.Get(j))
			}
		default:
			one(field, message.Get(field))
		}
	}
}
