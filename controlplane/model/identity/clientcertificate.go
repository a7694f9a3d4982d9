package identity

import (
	"encoding/pem"
	"errors"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// OpenClientCertificate returns a stored client certificate with its key, as edges use it.
func OpenClientCertificate(k *pki.Keyring, r *statev1.Record) (*edgev1.ClientCertificate, error) {
	at, m := state.KeyOf(r.GetKey()), r.GetClientCertificate()
	block, _ := pem.Decode([]byte(m.GetCertificate().GetPemEncodedCertificate()))
	if block == nil {
		return nil, errors.New("client certificate " + at.ID + " has no certificate")
	}
	key, err := ClientKey.Open(k, at.Account, at.Region, at.ID, m.GetPrivateKey())
	return &edgev1.ClientCertificate{Certificate: block.Bytes, PrivateKey: []byte(key)}, err
}
