package objects

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"iter"
	"path/filepath"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Dir returns the content directory, given the data directory of a node.
func Dir(node string) string { return filepath.Join(node, "objects") }

// digest is the SHA-256 of a content file's bytes. It also serves as the file's name.
type digest [sha256.Size]byte

func (d digest) String() string { return hex.EncodeToString(d[:]) }

// digests is a set of content files.
type digests map[digest]bool

// add adds SHA-256 digests to the set. It ignores values of another length, such as the code reference of a
// Lambda function that uses a container image.
func (s digests) add(sums ...[]byte) {
	for _, sum := range sums {
		if len(sum) == sha256.Size {
			s[digest(sum)] = true
		}
	}
}

// addRecord adds the content that a record refers to.
func (s digests) addRecord(r *statev1.Record) {
	for _, c := range r.GetObject().GetContents() {
		s.add(c.GetSha256())
	}
	for _, part := range r.GetUpload().GetParts() {
		for _, c := range part.GetObject().GetContents() {
			s.add(c.GetSha256())
		}
	}
	s.add(r.GetFunction().GetCode())
	for _, sum := range r.GetFunction().GetLayerCode() {
		s.add(sum)
	}
	if sum, err := base64.StdEncoding.DecodeString(r.GetLayerVersion().GetContent().GetCodeSha256()); err == nil {
		s.add(sum)
	}
}

// sorted returns the digests in ascending order.
func (s digests) sorted() []digest {
	all := make([]digest, 0, len(s))
	for d := range s {
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b digest) int { return slices.Compare(a[:], b[:]) })
	return all
}

// ownerTypes lists the types of records that refer to content files. Repair, backups, membership changes
// and garbage collection all use this list and addRecord to find the files in use.
var ownerTypes = []statev1.Type{
	statev1.Type_TYPE_OBJECT,
	statev1.Type_TYPE_UPLOAD,
	statev1.Type_TYPE_FUNCTION,
	statev1.Type_TYPE_FUNCTION_VERSION,
	statev1.Type_TYPE_LAYER_VERSION,
}

func ownerRecords(v *state.View) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		for _, t := range ownerTypes {
			for r := range v.All(t) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// referenced returns all content that the records in a View refer to.
func referenced(v *state.View) digests {
	all := digests{}
	for r := range ownerRecords(v) {
		all.addRecord(r)
	}
	return all
}

// owners returns readable descriptions of the records that refer to certain content files, for messages to
// an operator. match selects the files by digest.
func owners(v *state.View, match func(digest) bool) []string {
	names := []string{}
	for r := range ownerRecords(v) {
		own := digests{}
		own.addRecord(r)
		if slices.ContainsFunc(own.sorted(), match) {
			k := r.GetKey()
			name := state.TypeName(k.GetType()) + " " + k.GetId()
			if k.GetAccount() != "" {
				name += " of account " + k.GetAccount()
			}
			names = append(names, name)
		}
	}
	return names
}
