package profilefile

import (
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/file/document"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// parseBase returns the content of the built-in profile that v names, or empty content if v is nil.
func parseBase(v *document.Value) (*statev1.DnsProfile, error) {
	if v == nil {
		return &statev1.DnsProfile{}, nil
	}
	p, err := propagation.LookupProfile(v.Text)
	if err != nil {
		return nil, v.Errorf("%v", err)
	}
	return &statev1.DnsProfile{
		Enqueue:     encodeDistribution(p.Enqueue),
		Sync:        encodeDistribution(p.Sync),
		Endpoint:    encodeDistribution(p.Endpoint),
		Principal:   encodeDistribution(p.Principal),
		Detection:   encodeDistribution(p.Detection),
		Lost:        p.Lost,
		PositiveTtl: int64(p.PositiveTTL / time.Second),
		NegativeTtl: int64(p.NegativeTTL / time.Second),
		Reorder:     p.Reorder,
		Lag:         int64(p.Lag),
		Resolver:    p.Resolver,
	}, nil
}

// encodeDistribution encodes the kinds of distributions that the built-in profiles use.
func encodeDistribution(d propagation.Distribution) *statev1.DelayDistribution {
	switch d := d.(type) {
	case propagation.Fixed:
		return &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(d)}}
	case propagation.Uniform:
		return &statev1.DelayDistribution{Kind: "uniform", Values: []int64{int64(d.Low), int64(d.High)}}
	case propagation.Lognormal:
		return &statev1.DelayDistribution{Kind: "lognormal", Values: []int64{int64(d.Median)}, Sigma: d.Sigma}
	}
	return nil
}
