package state

import (
	"encoding/hex"
	"errors"
	"fmt"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A sealed record has an encrypted value. The proposer seals it, so all replicas store the same bytes
// in their logs, raft snapshots and backups. A Store with a Keyring opens the value for its readers,
// who can't tell a sealed record from any other.

// Keyring encrypts and decrypts the values of records. Each ciphertext (box) is bound to a label (place)
// that identifies its record, and can be decrypted only with the same label.
type Keyring interface {
	Seal(plain []byte, place string) (keyID string, box []byte)
	Open(keyID string, box []byte, place string) ([]byte, error)
}

// ErrUnopened is wrapped in the error for an encrypted record that the store's keyring cannot decrypt.
var ErrUnopened = errors.New("a record is sealed with a key that this node lacks; copy pki/sealing.key from the cluster that wrote it")

// recordSealed is the number of the field statev1.Record.Sealed.
const recordSealed protowire.Number = 4

// NewWithKeyring returns an empty store that decrypts encrypted (sealed) records for its readers. If a
// record cannot be decrypted, Restore returns an error and Apply panics. In contrast, a store from New
// returns such records still encrypted.
func NewWithKeyring(keys Keyring) *Store {
	s := New()
	s.keys = keys
	return s
}

// SealingRecordKey identifies the marker record that exists only if the cluster seals (encrypts) its records. It
// is a state key, not an encryption key.
func SealingRecordKey() Key { return Key{Type: statev1.Type_TYPE_SEALING, ID: "sealing"} }

// isSealableType reports whether records of a type are encrypted when encryption is on. The exempt types describe
// the cluster itself and contain no data from users' resources.
func isSealableType(t statev1.Type) bool {
	switch t {
	case statev1.Type_TYPE_SEALING, statev1.Type_TYPE_SETTINGS, statev1.Type_TYPE_PLACE, statev1.Type_TYPE_AUDIT_EVENT:
		return false
	}
	return true
}

// sealLabel returns the label with which a record's value is encrypted, which binds the ciphertext to that
// record. The format must never change.
func (s tableKey) sealLabel() string {
	k := s.Key()
	return fmt.Sprintf("record/%d/%q/%q/%q", k.Type, k.Account, k.Region, k.ID)
}

// Seal returns a copy of txn in which the values of the records are encrypted. It does not modify txn.
func Seal(keys Keyring, txn *statev1.Txn) (*statev1.Txn, error) {
	sealed := &statev1.Txn{
		Guards:    txn.GetGuards(),
		Deletes:   txn.GetDeletes(),
		Wipe:      txn.GetWipe(),
		WipeKeeps: txn.GetWipeKeeps(),
		Audit:     txn.GetAudit(),
		Reseals:   txn.GetReseals(),
	}
	for _, r := range txn.GetPuts() {
		key := KeyOf(r.GetKey())
		if !isSealableType(key.Type) {
			sealed.Puts = append(sealed.Puts, r)
			continue
		}
		plain, err := proto.Marshal(&statev1.Record{Value: r.GetValue()})
		if err != nil {
			return nil, fmt.Errorf("%w: %v: %w", ErrMalformed, key, err)
		}
		keyID, box := keys.Seal(plain, tableKeyOf(key).sealLabel())
		stored := readablePart(r)
		stored.Key = r.GetKey()
		stored.Sealed = &statev1.Sealed{KeyId: keyID, Box: box}
		sealed.Puts = append(sealed.Puts, stored)
	}
	return sealed, nil
}

// readablePart returns the part of a record that stays unencrypted: the hashes of the files that it refers to, such as an S3
// object's content or a function's code, and whether a fault is held. With this part, a backup can be saved, checked and restored
// without the encryption key.
func readablePart(r *statev1.Record) *statev1.Record {
	part := &statev1.Record{}
	switch v := r.GetValue().(type) {
	case *statev1.Record_Object:
		part.Value = &statev1.Record_Object{Object: &s3v1.Object{Contents: v.Object.GetContents()}}
	case *statev1.Record_Upload:
		upload := &s3v1.Upload{}
		for _, p := range v.Upload.GetParts() {
			upload.Parts = append(upload.Parts, &s3v1.Part{Object: &s3v1.Object{Contents: p.GetObject().GetContents()}})
		}
		part.Value = &statev1.Record_Upload{Upload: upload}
	case *statev1.Record_Function:
		part.Value = &statev1.Record_Function{Function: functionHashesOnly(v.Function)}
	case *statev1.Record_LayerVersion:
		part.Value = &statev1.Record_LayerVersion{LayerVersion: &lambdav1.LayerVersion{Content: v.LayerVersion.GetContent()}}
	case *statev1.Record_Outage:
		part.Value = &statev1.Record_Outage{Outage: &outagev1.StoredOutage{IsHeld: v.Outage.GetIsHeld()}}
	case *statev1.Record_DnsFault:
		part.Value = &statev1.Record_DnsFault{DnsFault: &statev1.DnsFault{IsHeld: v.DnsFault.GetIsHeld()}}
	}
	return part
}

// functionHashesOnly returns the hashes of a function's code and layers. The layers' ARNs stay encrypted, so each
// layer is listed under its own hash.
func functionHashesOnly(f *statev1.Function) *statev1.Function {
	hashes := &statev1.Function{Code: f.GetCode(), LayerCode: map[string][]byte{}}
	for _, sum := range f.GetLayerCode() {
		hashes.LayerCode[hex.EncodeToString(sum)] = sum
	}
	return hashes
}

// sealInfo holds the information that is needed to decrypt an encrypted (sealed) record.
type sealInfo struct {
	keys  Keyring
	keyID string
}

// verifySeal returns the data needed to decrypt an encoded record, or nil if the record is in clear text or
// keys is nil. It decrypts the record once as a test, so that a missing key stops the node now instead of
// at a later read.
func verifySeal(keys Keyring, at tableKey, encoded []byte) (*sealInfo, error) {
	for keys != nil && len(encoded) > 0 {
		var f wireField
		f, encoded = consumeField(encoded)
		if f.number != recordSealed || f.kind != protowire.BytesType {
			continue
		}
		sealed := &statev1.Sealed{}
		if err := proto.Unmarshal(f.bytes, sealed); err != nil {
			return nil, err
		}
		if _, err := keys.Open(sealed.GetKeyId(), sealed.GetBox(), at.sealLabel()); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnopened, err)
		}
		return &sealInfo{keys: keys, keyID: sealed.GetKeyId()}, nil
	}
	return nil, nil
}

// decrypt replaces the sealed value of a decoded record with the value in clear text.
func (s *sealInfo) decrypt(r *statev1.Record) error {
	plain, err := s.keys.Open(s.keyID, r.GetSealed().GetBox(), tableKeyOf(KeyOf(r.GetKey())).sealLabel())
	if err != nil {
		return err
	}
	r.Sealed = nil
	r.Value = nil
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(plain, r)
}

// RecordsNotSealedWith returns the records that still have to be encrypted with the key keyID: those in clear text
// and those encrypted with another key. It skips the record types that are never encrypted.
func (v *View) RecordsNotSealedWith(keyID string) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		more := true
		for _, t := range recordTypes {
			if !more || !isSealableType(t) {
				continue
			}
			v.tables[t].records.Scan(func(_ string, r *record) bool {
				if r.seal == nil || r.seal.keyID != keyID {
					more = yield(r.read())
				}
				return more
			})
		}
	}
}
