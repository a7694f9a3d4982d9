package policyedge

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// These are the endpoint types of the lab's APIs.
const (
	private  = "PRIVATE"
	regional = "REGIONAL"
)

// isPublic reports whether the call has a public source address, and does not come from a VPC.
func (c *call) isPublic() bool {
	return c.value("aws:sourceip") != "" && c.value("aws:sourcevpce") == "" && c.wantedVPC() == ""
}

func (c *call) wantedVPC() string {
	_, inARN, _ := strings.Cut(c.value("aws:sourcevpcarn"), ":vpc/")
	return cmp.Or(c.value("aws:sourcevpc"), inARN)
}

// placeClient creates a call's VPC and endpoint, adds the keys of the network to c.seen, and returns the call's dialer.
func (l *lab) placeClient(ctx context.Context, c *call) (traffic.Dialer, error) {
	key := "aws:vpcsourceip"
	if l.endpointType == regional {
		key = "aws:sourceip"
	}
	source, err := netip.ParseAddr(l.sourceOf(c, key))
	if err != nil {
		return nil, fmt.Errorf("%q is not a source address", c.value(key))
	}
	c.seen.Context[key] = policy.Values{source.String()}
	if l.endpointType == regional {
		return dialAsProxy(source, "")
	}
	endpoint := c.value("aws:sourcevpce")
	vpc := cmp.Or(c.wantedVPC(), l.vpcOf(endpoint), "vpc-"+digitsFor(c.stage.region))
	if endpoint == "" || cmp.Or(l.vpcOf(endpoint), vpc) != vpc {
		endpoint = "vpce-" + digitsFor(vpc)
	}
	if l.vpcOwners[vpc] == "" {
		// The account stays empty if the request has no such ARN.
		wanted, _ := arn.Parse(c.value("aws:sourcevpcarn"))
		l.vpcOwners[vpc] = cmp.Or(wanted.AccountID, c.stage.account)
	}
	region := c.stage.region
	if err := l.createEndpoint(ctx, region, vpc, endpoint); err != nil {
		return nil, explain("create the endpoint "+endpoint, err)
	}
	c.seen.Context["aws:sourcevpce"] = policy.Values{endpoint}
	c.seen.Context["aws:sourcevpc"] = policy.Values{vpc}
	c.seen.Context["aws:sourcevpcarn"] = policy.Values{
		fmt.Sprintf("arn:%s:ec2:%s:%s:vpc/%s", policy.PartitionOf(region), region, l.vpcOwners[vpc], vpc),
	}
	return dialAsProxy(source, endpoint)
}

// sourceOf returns a call's source address. For a call without one, it prefers an address that changes no decision.
func (l *lab) sourceOf(c *call, key string) string {
	const usual, unusual = "10.0.0.1", "198.19.0.1"
	r, err := c.wanted.Request()
	if err != nil || c.value(key) != "" {
		return c.value(key)
	}
	without := effectsOf(l.subjects, r)
	r.SetContext(key, usual)
	if slices.Equal(effectsOf(l.subjects, r), without) {
		return usual
	}
	return unusual
}

// vpcOf returns the first VPC that a call names together with an endpoint, or "".
func (l *lab) vpcOf(endpoint string) string {
	for _, c := range l.calls {
		if endpoint != "" && c.value("aws:sourcevpce") == endpoint && c.wantedVPC() != "" {
			return c.wantedVPC()
		}
	}
	return ""
}

// networkFormat describes an endpoint that admits every source address, as if through a transit gateway. Its arguments
// are the VPC's ID, the digits of the other IDs, the endpoint's ID and the region.
const networkFormat = `{
  "Vpcs": [{"VpcId": %[1]q, "CidrBlock": "198.18.0.0/16"}],
  "Subnets": [{"SubnetId": "subnet-%[2]s", "VpcId": %[1]q, "CidrBlock": "198.18.16.0/20"}],
  "RouteTables": [{"RouteTableId": "rtb-%[2]s", "VpcId": %[1]q, "Associations": [{"Main": true}],
    "Routes": [{"DestinationCidrBlock": "0.0.0.0/0", "TransitGatewayId": "tgw-%[2]s"}]}],
  "SecurityGroups": [{"GroupId": "sg-%[2]s", "GroupName": "all", "VpcId": %[1]q,
    "IpPermissions": [{"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}]}],
  "VpcEndpoints": [{"VpcEndpointId": %[3]q, "VpcId": %[1]q, "VpcEndpointType": "Interface",
    "ServiceName": "com.amazonaws.%[4]s.execute-api", "PrivateDnsEnabled": false,
    "SubnetIds": ["subnet-%[2]s"], "Groups": [{"GroupId": "sg-%[2]s"}]}]
}`

// createEndpoint creates an endpoint and its VPC with the given IDs, unless they exist.
func (l *lab) createEndpoint(ctx context.Context, region, vpc, endpoint string) error {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := fmt.Fprintf(w, networkFormat, vpc, digitsFor(vpc), endpoint, region)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	_, err = l.admin.LoadExisting(ctx, &adminv1.LoadExistingRequest{
		Files:          []*adminv1.ExistingFile{{Name: "network", Gzip: packed.Bytes()}},
		DefaultAccount: l.vpcOwners[vpc],
		DefaultRegion:  region,
	})
	return err
}

// dialAsProxy returns a dialer whose connections begin with a PROXY header. The endpoint is empty for a public API.
func dialAsProxy(source netip.Addr, endpoint string) (traffic.Dialer, error) {
	// The edge needs no destination address, but the header must contain one of the source's family.
	client := net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 443))
	header := proxyproto.HeaderProxyFromAddrs(2, client, client)
	if endpoint != "" {
		if source.Is6() {
			return nil, errors.New("the temporary cluster's endpoints have no IPv6 addresses")
		}
		value := append([]byte{tlvparse.PP2_SUBTYPE_AWS_VPCE_ID}, endpoint...)
		if err := header.SetTLVs([]proxyproto.TLV{{Type: tlvparse.PP2_TYPE_AWS, Value: value}}); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := netx.Host().Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if _, err := header.WriteTo(conn); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return conn, nil
	}, nil
}
