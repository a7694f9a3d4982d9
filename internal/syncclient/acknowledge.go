package syncclient

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/internal/delivery"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// acks returns the acknowledgments to send to the control plane now. Normally that is one Ack or Nack for
// the installed version. With Config.ManualAck, it covers the versions that were passed to Client.Ack and
// not yet sent on this stream.
func (s *stream) acks() []*syncv1.SubscribeRequest {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.ManualAck {
		return s.manualAcks()
	}
	index := c.Index()
	var list []*syncv1.Rejection
	for _, name := range slices.Sorted(maps.Keys(c.rejected)) {
		list = append(list, &syncv1.Rejection{Resource: name, Reason: c.rejected[name]})
	}
	s.lacks = c.lacks()
	for _, r := range s.lacks {
		list = append(list, &syncv1.Rejection{Resource: r.Resource, Reason: r.Reason, Since: r.Since})
	}
	if len(list) > 0 {
		return []*syncv1.SubscribeRequest{s.nack(c.cfg.Carrier, index, list)}
	}
	var versions []*syncv1.PlaceVersion
	for _, p := range c.places {
		versions = append(versions, &syncv1.PlaceVersion{Place: p.ID, Index: index})
	}
	return []*syncv1.SubscribeRequest{s.ack(versions...)}
}

// manualAcks returns the acknowledgments to send if Config.ManualAck is set. One Ack covers all the name
// servers and resolvers in this process, and each of them that has rejected resources also gets a Nack. The
// caller holds c.mu.
//
// An Ack tells the control plane that every resource up to that version was applied. A server with
// rejections therefore acknowledges no later version, and its last Ack is sent before its Nack.
func (s *stream) manualAcks() (list []*syncv1.SubscribeRequest) {
	var versions []*syncv1.PlaceVersion
	for _, id := range slices.Sorted(maps.Keys(s.c.shown)) {
		shown, told := s.c.shown[id], s.told[id]
		s.told[id] = shown
		lacks := len(shown.Rejections) > 0
		newer := shown.Index > told.Index
		if shown.Whole == shown.Index && (newer || !lacks && len(told.Rejections) > 0) {
			versions = append(versions, &syncv1.PlaceVersion{Place: id, Index: shown.Index})
		}
		if !lacks || !newer && slices.Equal(shown.Rejections, told.Rejections) {
			continue
		}
		var rejections []*syncv1.Rejection
		for _, r := range shown.Rejections {
			rejections = append(rejections, &syncv1.Rejection{Resource: r.Resource, Reason: r.Reason, Since: shown.Whole + 1})
		}
		list = append(list, s.nack(id, shown.Index, rejections))
	}
	if len(versions) > 0 {
		list = slices.Insert(list, 0, s.ack(versions...))
	}
	return list
}

func (c *Client) lacks() []delivery.Rejection {
	if c.cfg.Lacks == nil {
		return nil
	}
	return c.cfg.Lacks()
}

// ack returns an Ack. Without versions, it serves as a heartbeat.
func (s *stream) ack(versions ...*syncv1.PlaceVersion) *syncv1.SubscribeRequest {
	return &syncv1.SubscribeRequest{Message: &syncv1.SubscribeRequest_Ack{Ack: &syncv1.Ack{
		Versions: versions, SentAt: uint64(s.c.cfg.Clock()), Degraded: s.c.Degraded(),
		Pending: s.reportPending(),
	}}}
}

func (s *stream) nack(place string, index uint64, list []*syncv1.Rejection) *syncv1.SubscribeRequest {
	return &syncv1.SubscribeRequest{Message: &syncv1.SubscribeRequest_Nack{Nack: &syncv1.Nack{
		Place: place, Index: index, Rejections: list, SentAt: uint64(s.c.cfg.Clock()), Degraded: s.c.Degraded(),
		Pending: s.reportPending(),
	}}}
}
