package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// headerBytes is the size of a header, and also the alignment of frames.
	headerBytes = 32
	sectorBytes = 512
	// endByte is the nonzero last byte of each frame. It ensures that a frame's last disk sector is never
	// all zeros, which would look like an interrupted write.
	endByte = 0xff

	// entryHead is the size of the fixed start of an entry: 4 bytes for the length of the extensions and 8
	// for the time.
	entryHead = 12
)

// Kinds of frames.
const (
	kindEntry byte = 1 + iota
	kindValue
	kindEnd
)

// flagFirst marks the first frame of each write to the file. All earlier frames were already on disk by
// then, so a gap before such a frame is damage and not an interrupted write.
const flagFirst byte = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type header struct {
	// body is the checksum of the body.
	body        uint32
	length      uint32
	kind        byte
	entryType   raft.LogType
	flags       byte
	index, term uint64
}

// size is the length of the whole frame.
func (h header) size() int { return align(headerBytes + int(h.length) + 1) }

func align(n int) int { return (n + headerBytes - 1) &^ (headerBytes - 1) }

// readHeader decodes a frame header. It returns false if the header's checksum, which is seeded with the
// file's salt, is wrong.
func readHeader(b []byte, salt uint32) (header, bool) {
	b = b[:headerBytes]
	return header{
		body:      binary.LittleEndian.Uint32(b[4:]),
		length:    binary.LittleEndian.Uint32(b[8:]),
		kind:      b[12],
		entryType: raft.LogType(b[13]),
		flags:     b[14],
		index:     binary.LittleEndian.Uint64(b[16:]),
		term:      binary.LittleEndian.Uint64(b[24:]),
	}, binary.LittleEndian.Uint32(b) == crc32.Update(salt, castagnoli, b[4:])
}

// intact reports whether a frame has the body that was written.
func (h header) intact(frame []byte, salt uint32) bool {
	end := headerBytes + int(h.length)
	return crc32.Update(salt, castagnoli, frame[headerBytes:end]) == h.body && frame[end] == endByte
}

// torn reports whether the frame at file offset at has a disk sector that is all zeros. A crash during the
// frame's write leaves such a sector.
func (h header) torn(frame []byte, at int) bool {
	content := frame[:headerBytes+int(h.length)+1]
	for from := 0; from < len(content); {
		to := min(from+sectorBytes-(at+from)%sectorBytes, len(content))
		if zeros(content[from:to]) {
			return true
		}
		from = to
	}
	return false
}

func zeros(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

var errChanged = errors.New("it has changed since it was written")

// entry decodes an intact frame. The result shares memory with frame.
func (h header) entry(frame []byte) (*raft.Log, error) {
	body := frame[headerBytes : headerBytes+int(h.length)]
	if len(body) < entryHead {
		return nil, errChanged
	}
	extensions := int64(binary.LittleEndian.Uint32(body))
	if extensions > int64(len(body)-entryHead) {
		return nil, errChanged
	}
	log := &raft.Log{Index: h.index, Term: h.term, Type: h.entryType}
	if at := int64(binary.LittleEndian.Uint64(body[4:])); at != 0 {
		log.AppendedAt = time.Unix(0, at)
	}
	body = body[entryHead:]
	if extensions > 0 {
		log.Extensions = body[:extensions:extensions]
	}
	if data := body[extensions:]; len(data) > 0 {
		log.Data = data
	}
	return log, nil
}

func (h header) value(frame []byte) (key string, value []byte, err error) {
	body := frame[headerBytes : headerBytes+int(h.length)]
	if len(body) == 0 || int(body[0]) >= len(body) {
		return "", nil, errChanged
	}
	n := 1 + int(body[0])
	return string(body[1:n]), bytes.Clone(body[n:]), nil
}
