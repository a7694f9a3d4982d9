package dnsprop

import (
	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/propagation"
)

// Handler returns a handler that answers queries in process, without sockets, even if the Server is not
// running. place selects the server that answers: ns1 to ns4, "public" for the public resolver, the name of
// a named resolver, or the id of a VPC. Handler returns nil for any other name.
func (s *Server) Handler(place string) *message.Handler {
	for i := range s.authorities {
		if place == propagation.AuthorityName(i) {
			return s.authorityHandler(i)
		}
	}
	if place == publicName {
		return s.resolverHandler(s.resolverID(0), s.public)
	}
	for i, n := range s.named {
		if n.Name == place {
			return s.resolverHandler(s.resolverID(1+i), n.resolver)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.vpcs[place]; v != nil {
		return s.resolverHandler(s.vpcID(place), v.resolver)
	}
	return nil
}
