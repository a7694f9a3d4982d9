package applicationtest

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// admin implements the calls that a measurement needs. Any other call panics.
type admin struct {
	adminv1.AdminClient
	*Cluster
}

var labels = []*adminv1.Label{
	{Kind: "vpc", Id: "vpc-1", Label: "shop"},
	{Kind: "endpoint", Id: "vpce-1", Label: "primary"},
	{Kind: "endpoint", Id: "vpce-2", Label: "standby"},
	{Kind: "function", Id: function, Label: "orders"},
}

func labelOf(id string) string {
	for _, l := range labels {
		if l.GetId() == id {
			return l.GetLabel()
		}
	}
	return id
}

func (a admin) ListLabels(
	_ context.Context, _ *adminv1.ListLabelsRequest, _ ...grpc.CallOption,
) (*adminv1.ListLabelsResponse, error) {
	return &adminv1.ListLabelsResponse{Labels: labels}, nil
}

func (a admin) GetSettings(
	_ context.Context, _ *adminv1.GetSettingsRequest, _ ...grpc.CallOption,
) (*adminv1.GetSettingsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &adminv1.GetSettingsResponse{
		Settings:       &adminv1.Settings{DnsSpeed: &a.DNSSpeed, DnsProfile: &a.DNSProfile},
		DnsNowUnixNano: a.dnsTime(time.Now()).UnixNano(),
	}, nil
}

func (a admin) EnsureClient(
	_ context.Context, _ *adminv1.EnsureClientRequest, _ ...grpc.CallOption,
) (*adminv1.EnsureClientResponse, error) {
	return &adminv1.EnsureClientResponse{
		// A client that is on another machine than the cluster sends everything through Config.Connect.
		Stack:       "another machine",
		Vpc:         "vpc-1",
		Address:     clientAddress,
		BindAddress: "127.1.0.10",
		Resolver:    "127.1.0.2",
		DnsPort:     53,
		EdgePort:    80,
		Mappings:    []*adminv1.AddressMapping{{Vpc: "vpc-1", Cidr: "10.0.0.0/16", LoopbackOctet: 1}},
	}, nil
}

func (a admin) SetDnsFault(
	_ context.Context, r *adminv1.SetDnsFaultRequest, _ ...grpc.CallOption,
) (*adminv1.SetDnsFaultResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f, err := fault.Parse(r.GetOutage())
	if err != nil {
		return nil, err
	}
	o := a.outages[f.OutageID()]
	if time.Now().After(o.expires) {
		o = outage{fault: f, began: time.Now()}
	}
	o.expires = time.Now().Add(time.Duration(r.GetDurationMs()) * time.Millisecond)
	a.outages[f.OutageID()] = o
	return &adminv1.SetDnsFaultResponse{Fault: &adminv1.DnsFault{Id: f.OutageID(), Outage: f.String()}}, nil
}

func (a admin) ListDnsFaults(
	_ context.Context, _ *adminv1.ListDnsFaultsRequest, _ ...grpc.CallOption,
) (*adminv1.ListDnsFaultsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	response := &adminv1.ListDnsFaultsResponse{}
	for id, o := range a.outages {
		if time.Now().Before(o.expires) {
			response.Faults = append(response.Faults, &adminv1.DnsFault{Id: id, Outage: o.fault.String()})
		}
	}
	return response, nil
}

func (a admin) ClearDnsFaults(
	_ context.Context, r *adminv1.ClearDnsFaultsRequest, _ ...grpc.CallOption,
) (*adminv1.ClearDnsFaultsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range r.GetIds() {
		delete(a.outages, id)
	}
	return &adminv1.ClearDnsFaultsResponse{}, nil
}

func (a admin) ReadRequests(
	_ context.Context, r *adminv1.ReadRequestsRequest, _ ...grpc.CallOption,
) (*adminv1.ReadRequestsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	response := &adminv1.ReadRequestsResponse{Cursor: binary.AppendUvarint(nil, uint64(len(a.served)))}
	if first, size := binary.Uvarint(r.GetCursor()); size > 0 {
		response.Requests = slices.Clone(a.served[first:])
	}
	return response, nil
}

func (a admin) ListFlows(
	_ context.Context, _ *adminv1.ListFlowsRequest, _ ...grpc.CallOption,
) (*adminv1.ListFlowsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.databaseUsed.IsZero() {
		return &adminv1.ListFlowsResponse{}, nil
	}
	flow := &adminv1.Flow{
		Kind:          adminv1.FlowKind_FLOW_KIND_CONNECTION,
		Client:        function,
		SourceAddress: "10.0.0.20",
		Name:          databaseHost,
		Address:       a.Database.cached.Address,
		Port:          5432,
		UsedMsAgo:     time.Since(a.databaseUsed).Milliseconds(),
	}
	if !a.databaseFailed.IsZero() {
		flow.FailedMsAgo = new(time.Since(a.databaseFailed).Milliseconds())
	}
	return &adminv1.ListFlowsResponse{Flows: []*adminv1.Flow{flow}}, nil
}

func (a admin) ExplainConnection(
	_ context.Context, r *adminv1.ExplainConnectionRequest, _ ...grpc.CallOption,
) (*adminv1.ExplainConnectionResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.GetClient() == function {
		return a.traceDatabaseCall(), nil
	}
	return a.traceRequest(r.GetSubnet()), nil
}
