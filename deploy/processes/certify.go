package processes

import (
	"context"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/sched"
)

func pkiRole(r fault.Role) pki.Role {
	switch r {
	case fault.Node:
		return pki.RoleServer
	case fault.Edge:
		return pki.RoleEdge
	}
	return pki.RoleDNS
}

// certify issues a new certificate for a member from the cluster's CA. If a certificate fault is active for
// the member, the certificate gets that defect. s.mu is held.
func (s *Supervisor) certify(m *member) error {
	ca, err := pki.LoadOrCreateCA(s.data())
	if err != nil {
		return err
	}
	dir := s.of(m).identity(s.cfg.Dir)
	if m.flaw != "" {
		return ca.Spoil(dir, pkiRole(m.role), m.ID, m.flaw)
	}
	_, err = ca.Export(dir, pkiRole(m.role), m.ID)
	return err
}

// lookForCA is how often the supervisor looks for a change of the CA.
const lookForCA = time.Second

// followCA gives all members new certificates after each step of `postern admin rotate-ca`, which
// changes the files of the CA in the data folder.
func (s *Supervisor) followCA(ctx context.Context) error {
	var signer, trusted string
	for {
		ca, err := pki.LoadCA(s.data())
		if err == nil && (ca.Names()[0] != signer || string(ca.PEM()) != trusted) {
			if signer != "" {
				s.certifyAll()
			}
			signer, trusted = ca.Names()[0], string(ca.PEM())
		}
		if !sched.Sleep(ctx, lookForCA) {
			return nil
		}
	}
}

func (s *Supervisor) certifyAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		if err := s.certify(m); err != nil {
			s.log.Warn("the member keeps its certificate of the former CA", "member", m.ID, "error", err)
		}
	}
}
