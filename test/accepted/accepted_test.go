package accepted

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const policy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*",
	"Condition": {"IpAddress": {"aws:SourceIp": ["10.0.0.0/8"]}}}]}`

const identityPolicy = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "execute-api:*", "Resource": "*"}}`

// twists returns variations of s as people, editors and programs might write it, and strings that are special to some
// part of the product.
func twists(s string) []string {
	list := []string{
		" " + s, s + " ", "\t" + s, s + "\n", s + "\r\n", "\ufeff" + s, s + "\u00a0", strings.ToUpper(s), strings.ToLower(s), strings.Trim(s, "/."), "." + s, s + ".", s + "/", "/" + s,
		"0" + s, s + "0", `"` + s + `"`, "é" + s, s + s, strings.Repeat(s+"a", 30), s + "%41", s + "!", s + "/32", "a/b", "a.b", "*", "-", "$", "$default", "{x}", "{x+}", "x{y}", "{", "\\052",
		"(", "[a", "a{2,1}", "(?=a)", "a*+", `\p{IsX}`, `\Qa`, "2\\d{2}", "${stageVariables.none}", "method.request.path.none", "method.request.querystring.a b", "'a'", "integration.response.body.a[0].b",
		"2001:db8::1", "::ffff:10.0.0.1", "::ffff:10.0.0.0/104", "010.0.0.1", "10.0.0.1/8", "65536", "-1", "1e3", "0x10", "99999999999999999999",
	}
	return append(list, "")
}

// variants calls use with copies of a request. Each copy differs in one string.
func variants(req proto.Message, use func(field string, changed proto.Message)) {
	var walk func(m protoreflect.Message, path string)
	walk = func(m protoreflect.Message, path string) {
		m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
			name := path + string(fd.Name())
			try := func(old string, set func(string)) {
				for _, text := range twists(old) {
					set(text)
					use(fmt.Sprintf("%s = %q", name, text), proto.Clone(req))
				}
				set(old)
			}
			text := fd.Kind() == protoreflect.StringKind
			switch {
			case fd.IsMap():
				v.Map().Range(func(k protoreflect.MapKey, value protoreflect.Value) bool {
					if fd.MapValue().Kind() == protoreflect.StringKind {
						try(value.String(), func(s string) { v.Map().Set(k, protoreflect.ValueOfString(s)) })
					}
					v.Map().Clear(k)
					last := k
					try(k.String(), func(s string) {
						v.Map().Clear(last)
						last = protoreflect.ValueOfString(s).MapKey()
						v.Map().Set(last, value)
					})
					return false // The map was modified, and one entry is enough.
				})
			case fd.IsList() && text:
				for i := range v.List().Len() {
					try(v.List().Get(i).String(), func(s string) { v.List().Set(i, protoreflect.ValueOfString(s)) })
				}
			case fd.IsList() && fd.Message() != nil:
				for i := range v.List().Len() {
					walk(v.List().Get(i).Message(), name+".")
				}
			case fd.Message() != nil:
				walk(v.Message(), name+".")
			case text:
				try(v.String(), func(s string) { m.Set(fd, protoreflect.ValueOfString(s)) })
			}
			return true
		})
	}
	walk(req.ProtoReflect(), "")
}

// holds sends a request and its variants, and checks that edges and DNS servers can use every one that is accepted. It
// calls after before they apply the change, and calls undo with each response afterward.
func (w *world) holds(req proto.Message, after func(), undo ...func(answer proto.Message) proto.Message) {
	w.Helper()
	accepted := 0
	check := func(what string, req proto.Message) {
		answer, err := w.call(req)
		if err != nil {
			return
		}
		accepted++
		if after != nil {
			after()
		}
		for _, rejected := range w.follow() {
			if !w.told[rejected] {
				w.told[rejected] = true
				w.Errorf("%T with %s is accepted, and then rejected: %s", req, what, rejected)
			}
		}
		for _, f := range undo {
			if _, err := w.call(f(answer)); err != nil {
				w.Errorf("undo %T with %s: %v", req, what, err)
			}
		}
	}
	check("its usual values", proto.Clone(req))
	if accepted == 0 {
		_, err := w.call(req)
		w.Fatalf("no variant of %T was accepted, want at least one; the usual values got: %v", req, err)
	}
	variants(req, check)
}

func TestNetworks(t *testing.T) {
	w := newWorld(t)
	vpc := must[*ec2v1.CreateVpcResponse](w, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")}).GetVpc().VpcId
	subnet := must[*ec2v1.CreateSubnetResponse](w, &ec2v1.CreateSubnetRequest{VpcId: vpc, CidrBlock: new("10.1.1.0/24")}).GetSubnet().SubnetId
	group := must[*ec2v1.CreateSecurityGroupResponse](w, &ec2v1.CreateSecurityGroupRequest{VpcId: vpc, GroupName: new("g"), GroupDescription: new("d")}).GroupId
	w.holds(&ec2v1.CreateVpcRequest{CidrBlock: new("10.2.0.0/16")}, nil, func(answer proto.Message) proto.Message {
		return &ec2v1.DeleteVpcRequest{VpcId: answer.(*ec2v1.CreateVpcResponse).GetVpc().VpcId}
	})
	w.holds(&ec2v1.CreateSubnetRequest{VpcId: vpc, CidrBlock: new("10.1.2.0/24"), AvailabilityZone: new("us-west-2a")}, nil, func(answer proto.Message) proto.Message {
		return &ec2v1.DeleteSubnetRequest{SubnetId: answer.(*ec2v1.CreateSubnetResponse).GetSubnet().SubnetId}
	})
	w.holds(&ec2v1.CreateVpcEndpointRequest{
		VpcId: vpc, ServiceName: new("com.amazonaws.us-west-2.execute-api"), VpcEndpointType: new("Interface"), SubnetIds: []string{*subnet}, SecurityGroupIds: []string{*group},
		PolicyDocument: new(policy), PrivateDnsEnabled: new(false), SubnetConfigurations: []*ec2v1.SubnetConfiguration{{SubnetId: subnet, Ipv4: new("10.1.1.9")}},
	}, nil, func(answer proto.Message) proto.Message {
		return &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{answer.(*ec2v1.CreateVpcEndpointResponse).GetVpcEndpoint().GetVpcEndpointId()}}
	})
	w.holds(&ec2v1.AuthorizeSecurityGroupIngressRequest{GroupId: group, IpPermissions: []*ec2v1.IpPermission{{
		IpProtocol: new("tcp"), FromPort: new(int32(443)), ToPort: new(int32(443)),
		IpRanges: []*ec2v1.IpRange{{CidrIp: new("10.0.0.0/8")}}, Ipv6Ranges: []*ec2v1.Ipv6Range{{CidrIpv6: new("2001:db8::/32")}},
		UserIdGroupPairs: []*ec2v1.UserIdGroupPair{{GroupId: group}},
	}}}, nil, func(answer proto.Message) proto.Message {
		undo := &ec2v1.RevokeSecurityGroupIngressRequest{GroupId: group}
		for _, rule := range answer.(*ec2v1.AuthorizeSecurityGroupIngressResponse).GetSecurityGroupRules() {
			undo.SecurityGroupRuleIds = append(undo.SecurityGroupRuleIds, rule.GetSecurityGroupRuleId())
		}
		return undo
	})
}

func TestAPIs(t *testing.T) {
	w := newWorld(t)
	w.holds(&apigatewayv1.CreateRestApiRequest{Name: new("a"), Policy: new(policy), BinaryMediaTypes: &awsv1.StringList{Values: []string{"image/png"}}}, nil)
	api := must[*apigatewayv1.RestApi](w, &apigatewayv1.CreateRestApiRequest{Name: new("b"), Policy: new(policy)})
	id, root := api.GetId(), api.GetRootResourceId()
	deploy := func() {
		if _, err := w.call(&apigatewayv1.CreateDeploymentRequest{RestApiId: id, StageName: new("test")}); err != nil {
			t.Errorf("deploy: %v", err)
		}
	}
	mock := func(resource, verb string) {
		_, _ = w.call(&apigatewayv1.PutMethodRequest{RestApiId: id, ResourceId: resource, HttpMethod: verb, AuthorizationType: new("NONE")})
		must[*apigatewayv1.Integration](w, &apigatewayv1.PutIntegrationRequest{RestApiId: id, ResourceId: resource, ResourceMethod: verb, Type: new("MOCK")})
	}
	mock(root, "GET")
	w.holds(&apigatewayv1.CreateDeploymentRequest{RestApiId: id, StageName: new("test"), Variables: &awsv1.StringMap{Entries: map[string]string{"host": "example.com"}}}, nil)
	w.holds(&apigatewayv1.CreateResourceRequest{RestApiId: id, ParentId: root, PathPart: new("pets")}, deploy)
	w.holds(&apigatewayv1.PutMethodRequest{
		RestApiId: id, ResourceId: root, HttpMethod: "POST", AuthorizationType: new("NONE"),
		RequestParameters: &awsv1.BoolMap{Entries: map[string]bool{"method.request.querystring.a": true}},
	}, func() {
		mock(root, "POST")
		deploy()
	})
	w.holds(&apigatewayv1.PutIntegrationRequest{
		RestApiId: id, ResourceId: root, ResourceMethod: "POST", Type: new("HTTP"), HttpMethod: new("POST"), Uri: new("http://example.com/${stageVariables.host}"),
		RequestParameters: &awsv1.StringMap{Entries: map[string]string{"integration.request.header.x": "method.request.querystring.a"}},
	}, deploy)
	for _, verb := range []string{"GET", "POST"} {
		must[*apigatewayv1.MethodResponse](w, &apigatewayv1.PutMethodResponseRequest{
			RestApiId: id, ResourceId: root, HttpMethod: verb, StatusCode: "200", ResponseParameters: &awsv1.BoolMap{Entries: map[string]bool{"method.response.header.x": true}},
		})
		w.holds(&apigatewayv1.PutIntegrationResponseRequest{
			RestApiId: id, ResourceId: root, HttpMethod: verb, StatusCode: "200", SelectionPattern: new("2.*"),
			ResponseParameters: &awsv1.StringMap{Entries: map[string]string{"method.response.header.x": "'a'"}},
		}, deploy)
	}
}

func TestStages(t *testing.T) {
	w := newWorld(t)
	api := must[*apigatewayv1.RestApi](w, &apigatewayv1.CreateRestApiRequest{Name: new("a")})
	id, root := api.GetId(), api.GetRootResourceId()
	must[*apigatewayv1.Method](w, &apigatewayv1.PutMethodRequest{RestApiId: id, ResourceId: root, HttpMethod: "GET", AuthorizationType: new("NONE")})
	must[*apigatewayv1.Integration](w, &apigatewayv1.PutIntegrationRequest{RestApiId: id, ResourceId: root, ResourceMethod: "GET", Type: new("MOCK")})
	deployment := must[*apigatewayv1.Deployment](w, &apigatewayv1.CreateDeploymentRequest{RestApiId: id}).GetId()
	w.holds(&apigatewayv1.CreateStageRequest{
		RestApiId: id, StageName: new("test"), DeploymentId: &deployment, Variables: &awsv1.StringMap{Entries: map[string]string{"a": "b"}},
		CanarySettings: &apigatewayv1.CanarySettings{PercentTraffic: new(10.0), DeploymentId: &deployment, StageVariableOverrides: &awsv1.StringMap{Entries: map[string]string{"a": "c"}}},
	}, nil, func(answer proto.Message) proto.Message {
		return &apigatewayv1.DeleteStageRequest{RestApiId: id, StageName: answer.(*apigatewayv1.Stage).GetStageName()}
	})
}

func TestSettings(t *testing.T) {
	w := newWorld(t)
	w.holds(&adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{
		DnsProfile: new("office"), CustomDnsProfile: &statev1.DnsProfile{PositiveTtl: 60, NegativeTtl: 300, Resolver: "ttl-min=90,serve-stale=1d"},
		TlsMax: new("1.2"), UnknownEndpoints: new("allow"), DenyDetail: new("classic"),
	}}, nil)
	clear := func(proto.Message) proto.Message { return &adminv1.ClearDnsFaultsRequest{All: true} }
	for kind, lag := range map[string]int64{"dns-down": 0, "dns-servfail": 0, "dns-lost": 0, "dns-lag": 1000} {
		w.holds(&adminv1.SetDnsFaultRequest{Kind: kind, Name: "a.example.com", Place: "ns1", LagMs: lag}, nil, clear)
		w.holds(&adminv1.SetDnsFaultRequest{Kind: kind, Zone: "example.com", Place: "ns2", LagMs: lag}, nil, clear)
	}
}

// TestComeAndGo creates and deletes everything in an otherwise empty region.
func TestComeAndGo(t *testing.T) {
	w := newWorld(t)
	step := func(what string) {
		t.Helper()
		for _, rejected := range w.follow() {
			t.Errorf("after %s: %s", what, rejected)
		}
	}
	vpc := must[*ec2v1.CreateVpcResponse](w, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")}).GetVpc().VpcId
	if _, err := w.call(&ec2v1.ModifyVpcAttributeRequest{VpcId: vpc, EnableDnsHostnames: &ec2v1.AttributeBooleanValue{Value: new(true)}}); err != nil {
		t.Fatal(err)
	}
	subnet := must[*ec2v1.CreateSubnetResponse](w, &ec2v1.CreateSubnetRequest{VpcId: vpc, CidrBlock: new("10.1.1.0/24")}).GetSubnet().SubnetId
	endpoint := must[*ec2v1.CreateVpcEndpointResponse](w, servicetest.EndpointRequest(*vpc, *subnet)).GetVpcEndpoint().GetVpcEndpointId()
	step("an endpoint")
	api := must[*apigatewayv1.RestApi](w, &apigatewayv1.CreateRestApiRequest{Name: new("a"), Policy: new(policy), EndpointConfiguration: &apigatewayv1.EndpointConfiguration{
		Types: &awsv1.StringList{Values: []string{"PRIVATE"}}, VpcEndpointIds: []string{endpoint},
	}}).GetId()
	step("an API")
	zone := must[*route53v1.CreateHostedZoneResponse](w, &route53v1.CreateHostedZoneRequest{
		Name: new("example.net"), CallerReference: new("b"), Vpc: &route53v1.VPC{VpcId: vpc, VpcRegion: new(servicetest.Region)},
	}).GetHostedZone().GetId()
	step("a zone")
	for _, req := range []proto.Message{
		&apigatewayv1.DeleteRestApiRequest{RestApiId: api}, &route53v1.DeleteHostedZoneRequest{Id: zone}, &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{endpoint}},
		&ec2v1.DeleteSubnetRequest{SubnetId: subnet}, &ec2v1.DeleteVpcRequest{VpcId: vpc},
	} {
		if _, err := w.call(req); err != nil {
			t.Logf("%T: %v", req, err)
		}
		step(fmt.Sprintf("%T", req))
	}
}

// TestDeepResource checks that a path works with as many variables as the service allows.
func TestDeepResource(t *testing.T) {
	w := newWorld(t)
	api := must[*apigatewayv1.RestApi](w, &apigatewayv1.CreateRestApiRequest{Name: new("deep")})
	id, deep := api.GetId(), api.GetRootResourceId()
	for i := range 100 {
		made, err := w.call(&apigatewayv1.CreateResourceRequest{RestApiId: id, ParentId: deep, PathPart: new(fmt.Sprintf("{p%d}", i))})
		if err != nil {
			t.Logf("no more than %d: %v", i, err)
			break
		}
		deep = made.(*apigatewayv1.Resource).GetId()
	}
	must[*apigatewayv1.Method](w, &apigatewayv1.PutMethodRequest{RestApiId: id, ResourceId: deep, HttpMethod: "GET", AuthorizationType: new("NONE")})
	must[*apigatewayv1.Integration](w, &apigatewayv1.PutIntegrationRequest{RestApiId: id, ResourceId: deep, ResourceMethod: "GET", Type: new("MOCK")})
	must[*apigatewayv1.Deployment](w, &apigatewayv1.CreateDeploymentRequest{RestApiId: id, StageName: new("test")})
	for _, rejected := range w.follow() {
		t.Errorf("the snapshot has the rejections %v, want none", rejected)
	}
}

func TestIdentities(t *testing.T) {
	w := newWorld(t)
	must[*iamv1.CreateUserResponse](w, &iamv1.CreateUserRequest{UserName: new("alice")})
	must[*iamv1.CreateAccessKeyResponse](w, &iamv1.CreateAccessKeyRequest{UserName: new("alice")})
	w.holds(&iamv1.PutUserPolicyRequest{UserName: new("alice"), PolicyName: new("p"), PolicyDocument: new(identityPolicy)}, nil)
	w.holds(&iamv1.CreateUserRequest{UserName: new("bob"), Path: new("/team/")}, func() {
		for _, name := range []string{"bob", "BOB", "bobbob"} {
			_, _ = w.call(&iamv1.CreateAccessKeyRequest{UserName: &name})
		}
	})
	w.holds(&iamv1.CreatePolicyRequest{PolicyName: new("q"), PolicyDocument: new(identityPolicy)}, nil)
}

func TestZones(t *testing.T) {
	w := newWorld(t)
	remove := func(answer proto.Message) proto.Message {
		return &route53v1.DeleteHostedZoneRequest{Id: answer.(*route53v1.CreateHostedZoneResponse).GetHostedZone().GetId()}
	}
	vpc := must[*ec2v1.CreateVpcResponse](w, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")}).GetVpc().VpcId
	w.holds(&route53v1.CreateHostedZoneRequest{Name: new("0/26.2.0.192.in-addr.arpa"), CallerReference: new("a"), HostedZoneConfig: &route53v1.HostedZoneConfig{Comment: new("c")}}, nil, remove)
	w.holds(&route53v1.CreateHostedZoneRequest{Name: new("example.net"), CallerReference: new("b"), Vpc: &route53v1.VPC{VpcId: vpc, VpcRegion: new(servicetest.Region)}}, nil, remove)
	zone := must[*route53v1.CreateHostedZoneResponse](w, &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("zone")}).GetHostedZone().GetId()
	change := func(set *route53v1.ResourceRecordSet) *route53v1.ChangeResourceRecordSetsRequest {
		return &route53v1.ChangeResourceRecordSetsRequest{Id: zone, ChangeBatch: &route53v1.ChangeBatch{Changes: []*route53v1.Change{{Action: new("UPSERT"), ResourceRecordSet: set}}}}
	}
	for i, record := range [][2]string{
		{"A", "192.0.2.1"}, {"AAAA", "2001:db8::1"}, {"CNAME", "www.example.com"}, {"NS", "ns.example.com"}, {"PTR", "1.0/26.2.0.192.in-addr.arpa"},
		{"MX", "10 mail.example.com"}, {"MX", "0 ."}, {"SRV", "1 2 443 www.example.com"}, {"SRV", "0 0 0 ."},
		{"TXT", `"text"`}, {"TXT", `"one" "two""three \"\344\""`}, {"SPF", `"v=spf1 -all"`},
		{"CAA", `0 issue ";"`}, {"DS", "1 13 2 0123456789abcdef"}, {"HTTPS", `1 . alpn="h2"`}, {"SVCB", "0 www.example.com"},
		{"NAPTR", `100 50 "u" "E2U+sip" "!^.*$!sip:info@example.com!" .`}, {"SSHFP", "4 2 0123456789abcdef"}, {"TLSA", "3 1 1 0123456789abcdef"},
	} {
		rtype, value := record[0], record[1]
		w.holds(change(&route53v1.ResourceRecordSet{
			Name: new(fmt.Sprintf("_%d/26.%s.example.com", i, strings.ToLower(rtype))), Type: &rtype, Ttl: new(int64(60)),
			ResourceRecords: &route53v1.ResourceRecords{Values: []*route53v1.ResourceRecord{{Value: &value}}},
		}), nil)
	}
	w.holds(change(&route53v1.ResourceRecordSet{
		Name: new("a.example.com"), Type: new("A"), Ttl: new(int64(60)),
		ResourceRecords: &route53v1.ResourceRecords{Values: []*route53v1.ResourceRecord{{Value: new("192.0.2.1")}}},
	}), nil)
	w.holds(change(&route53v1.ResourceRecordSet{Name: new("alias.example.com"), Type: new("A"), AliasTarget: &route53v1.AliasTarget{
		HostedZoneId: &zone, DnsName: new("a.example.com"), EvaluateTargetHealth: new(false),
	}}), nil)
}
