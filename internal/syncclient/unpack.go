package syncclient

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// unpack decompresses the resources in one part of a snapshot, in place. room limits their decompressed
// size, in bytes.
func unpack(s *syncv1.Snapshot, room int) error {
	if len(s.GetPacked()) == 0 {
		return nil
	}
	for i, packed := range s.GetPacked() {
		in := flate.NewReader(bytes.NewReader(packed))
		data, err := io.ReadAll(io.LimitReader(in, int64(room)+1))
		if err != nil {
			return fmt.Errorf("unpack item %d of snapshot %d: %w", i, s.GetIndex(), err)
		}
		if room -= len(data); room < 0 {
			return tooLarge(s)
		}
		m := &syncv1.Snapshot{}
		if err := proto.Unmarshal(data, m); err != nil {
			return fmt.Errorf("unpack item %d of snapshot %d: %w", i, s.GetIndex(), err)
		}
		for _, r := range m.GetResources() {
			hash := sha256.Sum256(r.GetBody())
			r.Hash = hash[:]
		}
		s.Resources = append(s.Resources, m.GetResources()...)
	}
	s.Packed = nil
	return nil
}

func tooLarge(s *syncv1.Snapshot) error {
	return fmt.Errorf("snapshot %d is larger than %d bytes", s.GetIndex(), maxSnapshot)
}
