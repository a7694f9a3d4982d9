package syncclient

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/sethash"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// maxSnapshot bounds the total size of the bodies in one snapshot, in bytes.
const maxSnapshot = 1 << 30

// set is the client's verified set of resources. It holds only the hashes, by
// name; the owner of the client has the bodies.
type set struct {
	index  uint64
	hashes map[string][sha256.Size]byte
	sum    sethash.Hash
}

func newSet() *set { return &set{hashes: map[string][sha256.Size]byte{}} }

// change is a verified update that turns the current set of resources into the next version.
type change struct {
	update delivery.Update
	parts  []*syncv1.Snapshot
	sum    sethash.Hash
}

// assembly collects the parts of a snapshot.
type assembly struct {
	parts []*syncv1.Snapshot
	size  int
}

// add adds the next part. With the last part it returns all of them.
func (a *assembly) add(s *syncv1.Snapshot) (whole []*syncv1.Snapshot, err error) {
	if err := unpack(s, maxSnapshot-a.size); err != nil {
		return nil, err
	}
	for _, r := range s.GetResources() {
		a.size += len(r.GetBody())
	}
	if a.size > maxSnapshot {
		return nil, tooLarge(s)
	}
	if len(a.parts) > 0 && (a.parts[0].GetIndex() != s.GetIndex() || a.parts[0].GetFull() != s.GetFull()) {
		return nil, fmt.Errorf("a part of snapshot %d follows a part of snapshot %d", s.GetIndex(), a.parts[0].GetIndex())
	}
	a.parts = append(a.parts, s)
	if s.GetMore() {
		return nil, nil
	}
	whole = a.parts
	*a = assembly{}
	return whole, nil
}

// verify checks a snapshot against the current set, without changing it, and
// returns the resulting change.
func (s *set) verify(
	domain syncv1.Domain, parts []*syncv1.Snapshot,
	signed func(domain int32, index uint64, setHash, signature, signer []byte) error,
) (*change, error) {
	last := parts[len(parts)-1]
	ch := &change{parts: parts, update: delivery.Update{Index: last.GetIndex(), Full: last.GetFull()}}
	if last.GetIndex() == 0 {
		return nil, errors.New("snapshot without an index")
	}
	if last.GetIndex() < s.index {
		return nil, fmt.Errorf("snapshot %d is older than %d", last.GetIndex(), s.index)
	}
	if !last.GetFull() {
		ch.sum = s.sum
	}
	seen := map[string]bool{}
	once := func(name string) error {
		if name == "" || seen[name] {
			return fmt.Errorf("snapshot %d has an empty or duplicate name %q", last.GetIndex(), name)
		}
		seen[name] = true
		if old, ok := s.hashes[name]; ok && !last.GetFull() {
			ch.sum.Remove(sethash.ElementOf(name, old))
		}
		return nil
	}
	for _, p := range parts {
		for _, r := range p.GetResources() {
			if err := once(r.GetName()); err != nil {
				return nil, err
			}
			hash := sha256.Sum256(r.GetBody())
			if !bytes.Equal(hash[:], r.GetHash()) {
				return nil, fmt.Errorf("content of %s does not have its hash", r.GetName())
			}
			ch.sum.Add(sethash.ElementOf(r.GetName(), hash))
			ch.update.Changed = append(ch.update.Changed, delivery.Resource{Name: r.GetName(), Hash: hash, Body: r.GetBody()})
		}
		for _, name := range p.GetRemoved() {
			if err := once(name); err != nil {
				return nil, err
			}
			ch.update.Removed = append(ch.update.Removed, name)
		}
	}
	sum := ch.sum.Sum()
	if !bytes.Equal(sum[:], last.GetSetHash()) {
		return nil, fmt.Errorf("the content of snapshot %d does not match its set hash", last.GetIndex())
	}
	if err := signed(int32(domain), last.GetIndex(), last.GetSetHash(), last.GetSignature(), last.GetSigner()); err != nil {
		return nil, fmt.Errorf("signature of snapshot %d: %w", last.GetIndex(), err)
	}
	return ch, nil
}

// commit applies a verified change.
func (s *set) commit(ch *change) {
	if ch.update.Full {
		s.hashes = make(map[string][sha256.Size]byte, len(ch.update.Changed))
	}
	for _, r := range ch.update.Changed {
		s.hashes[r.Name] = r.Hash
	}
	for _, name := range ch.update.Removed {
		delete(s.hashes, name)
	}
	s.index, s.sum = ch.update.Index, ch.sum
}
