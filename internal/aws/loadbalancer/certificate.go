package loadbalancer

import (
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// ChooseCertificate returns a listener's certificate for the host that a client asks for, and the name in it that
// covers the host. If no certificate covers the host, it returns the default certificate and its first name.
func ChooseCertificate[C interface{ GetNames() []string }](all []C, host string) (chosen C, name string) {
	for _, c := range all {
		if name := Covering(c.GetNames(), host); name != "" {
			return c, name
		}
	}
	if len(all) == 0 {
		return chosen, ""
	}
	if names := all[0].GetNames(); len(names) > 0 {
		name = names[0]
	}
	return all[0], name
}

// Certificates returns the certificates that a simulated load balancer presents on a port.
func (d Destination) Certificates(port uint16) []*edgev1.BalancerCertificate {
	for _, r := range d.Routes {
		if r.GetPort() == uint32(port) {
			return r.GetCertificates()
		}
	}
	return nil
}
