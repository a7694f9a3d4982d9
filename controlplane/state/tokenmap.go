package state

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
)

// ResponseIDPrefix begins the ID of each token that stores a response for the retries of a call. The call's hash
// follows, as 32 hexadecimal digits in lower case. Such a token has neither an account nor a region.
const ResponseIDPrefix = "call/"

const (
	responseKeyPrefix = terminator + terminator + ResponseIDPrefix
	// responseKeysEnd is greater than the table key of every response.
	responseKeysEnd = responseKeyPrefix + "g"

	responsePages  = 256
	bucketsPerPage = 16
)

// tokenMap is the sortedMap of the tokens. On a busy cluster, every write adds one of 50,000 responses and deletes
// another. In a B-tree, each of these steps compares 16 keys that no CPU cache holds, and copies several nodes.
// Responses are therefore in buckets, which the first 12 bits of their hashes select.
type tokenMap struct {
	// Pages and their buckets are immutable, so copies of the map share them. A nil page is empty.
	pages [responsePages]*responsePage
	// others holds the tokens that are not responses.
	others sortedMap[*record]
}

// responsePage holds the buckets of the hashes that have the same first byte. Each bucket is sorted by hash.
type responsePage [bucketsPerPage][]response

type response struct {
	hash   callHash
	record *record
}

type callHash [16]byte

// parseResponseKey returns the hash in the table key of a response. ok is false for any other key.
func parseResponseKey(key string) (hash callHash, ok bool) {
	const length = 2 * len(hash)
	digits, ok := strings.CutPrefix(key, responseKeyPrefix)
	if !ok || len(digits) < length || digits[length:] != terminator || strings.ContainsAny(digits, "ABCDEF") {
		return hash, false
	}
	_, err := hex.Decode(hash[:], []byte(digits[:length]))
	return hash, err == nil
}

// key is the inverse of parseResponseKey.
func (h callHash) key() string {
	var digits [2 * len(h)]byte
	hex.Encode(digits[:], h[:])
	return responseKeyPrefix + string(digits[:]) + terminator
}

func (h callHash) bucketNumber() int { return int(h[0])<<4 | int(h[1])>>4 }

func newTokenMap() *tokenMap { return &tokenMap{others: newSortedMap[*record]()} }

func (m *tokenMap) Clone() sortedMap[*record] {
	return &tokenMap{pages: m.pages, others: m.others.Clone()}
}

func (m *tokenMap) bucket(number int) []response {
	if page := m.pages[number/bucketsPerPage]; page != nil {
		return page[number%bucketsPerPage]
	}
	return nil
}

func (m *tokenMap) setBucket(number int, bucket []response) {
	var page responsePage
	if old := m.pages[number/bucketsPerPage]; old != nil {
		page = *old
	}
	page[number%bucketsPerPage] = bucket
	m.pages[number/bucketsPerPage] = &page
}

// split returns the record of a hash, or nil, with the responses that precede and follow the hash in its bucket.
func (m *tokenMap) split(hash callHash) (before []response, r *record, after []response) {
	bucket := m.bucket(hash.bucketNumber())
	i, found := slices.BinarySearchFunc(bucket, hash, func(r response, hash callHash) int {
		return bytes.Compare(r.hash[:], hash[:])
	})
	if !found {
		return bucket[:i], nil, bucket[i:]
	}
	return bucket[:i], bucket[i].record, bucket[i+1:]
}

func (m *tokenMap) Get(key string) (*record, bool) {
	hash, ok := parseResponseKey(key)
	if !ok {
		return m.others.Get(key)
	}
	_, r, _ := m.split(hash)
	return r, r != nil
}

func (m *tokenMap) Set(key string, r *record) (*record, bool) {
	hash, ok := parseResponseKey(key)
	if !ok {
		return m.others.Set(key, r)
	}
	before, previous, after := m.split(hash)
	m.setBucket(hash.bucketNumber(), slices.Concat(before, []response{{hash, r}}, after))
	return previous, previous != nil
}

func (m *tokenMap) Delete(key string) (*record, bool) {
	hash, ok := parseResponseKey(key)
	if !ok {
		return m.others.Delete(key)
	}
	before, previous, after := m.split(hash)
	if previous != nil {
		m.setBucket(hash.bucketNumber(), slices.Concat(before, after))
	}
	return previous, previous != nil
}

func (m *tokenMap) Keys() (keys []string) {
	for key := range m.Scan {
		keys = append(keys, key)
	}
	return keys
}

func (m *tokenMap) Scan(yield func(string, *record) bool) { m.Ascend("", yield) }

// Ascend merges the responses with the other tokens, because raft snapshots and the state hash depend on the order.
func (m *tokenMap) Ascend(from string, yield func(string, *record) bool) {
	if from >= responseKeysEnd {
		m.others.Ascend(from, yield)
		return
	}
	responses := responseCursor{tokens: m}
	responses.advance(from, func(string, *record) bool { return true })
	more := true
	m.others.Ascend(from, func(key string, r *record) bool {
		more = responses.advance(key, yield) && yield(key, r)
		return more
	})
	if more {
		responses.advance(responseKeysEnd, yield)
	}
}

// responseCursor reads the responses of a tokenMap in ascending order.
type responseCursor struct {
	tokens     *tokenMap
	unread     []response
	nextBucket int
}

// advance yields the unread responses whose keys are less than end. It returns false as soon as yield does.
func (c *responseCursor) advance(end string, yield func(string, *record) bool) bool {
	for {
		for ; len(c.unread) > 0; c.unread = c.unread[1:] {
			key := c.unread[0].hash.key()
			if key >= end {
				return true
			}
			if !yield(key, c.unread[0].record) {
				return false
			}
		}
		if c.nextBucket == responsePages*bucketsPerPage {
			return true
		}
		c.unread = c.tokens.bucket(c.nextBucket)
		c.nextBucket++
	}
}
