package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// format is the format number of a raft snapshot, and of a backup without content.
	format = 1
	// formatWithContent is the format number of a backup in which the files of S3 objects and functions
	// follow the state.
	formatWithContent = 4
	// batchBytes is the size at which a batch of records is written out as one frame. Small frames spare
	// the writer and the reader from buffering the whole state, and help to locate a checksum error.
	batchBytes = 64 << 10
	// maxFrame bounds the frames that a reader accepts; the largest record is far smaller.
	maxFrame    = 64 << 20
	frameHeader = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrCorrupt is wrapped by the errors of Read for a damaged or truncated stream.
var ErrCorrupt = errors.New("corrupt raft snapshot")

// Write writes the View as a stream of frames.
func Write(w io.Writer, v *state.View) error {
	return write(w, v, &statev1.RaftSnapshotHeader{Index: v.Index()})
}

func write(w io.Writer, v *state.View, header *statev1.RaftSnapshotHeader) error {
	header.Format = cmp.Or(header.GetFormat(), format)
	err := writeFrame(w, &statev1.EncodedFrame{Frame: &statev1.EncodedFrame_Header{Header: header}})
	if err != nil {
		return err
	}
	batch := &statev1.EncodedRecords{}
	flush := func() error {
		if len(batch.GetRecords()) == 0 {
			return nil
		}
		err := writeFrame(w, &statev1.EncodedFrame{Frame: &statev1.EncodedFrame_Records{Records: batch}})
		batch.Records = batch.GetRecords()[:0]
		return err
	}
	var count uint64
	size := 0
	for r := range v.EncodedRecords() {
		batch.Records = append(batch.GetRecords(), r)
		count++
		if size += len(r); size >= batchBytes {
			if err := flush(); err != nil {
				return err
			}
			size = 0
		}
	}
	if err := flush(); err != nil {
		return err
	}
	return writeFrame(w, &statev1.EncodedFrame{Frame: &statev1.EncodedFrame_Trailer{
		Trailer: &statev1.RaftSnapshotTrailer{Records: count},
	}})
}

func writeFrame(w io.Writer, f *statev1.EncodedFrame) error {
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(make([]byte, frameHeader), f)
	if err != nil {
		return fmt.Errorf("marshal frame: %w", err)
	}
	payload := b[frameHeader:]
	if len(payload) > maxFrame {
		return fmt.Errorf("a frame of %d bytes is above the limit of %d", len(payload), maxFrame)
	}
	binary.BigEndian.PutUint32(b[0:4], uint32(len(payload)))
	binary.BigEndian.PutUint32(b[4:8], crc32.Checksum(payload, castagnoli))
	if _, err := w.Write(b); err != nil {
		return fmt.Errorf("write frame: %w", err)
	}
	return nil
}

// Read replaces the state of the store with the stream's. If the stream is
// incomplete or damaged, the store is unchanged.
func Read(r io.Reader, store *state.Store) error {
	_, err := read(r, store)
	return err
}

func read(r io.Reader, store *state.Store) (*statev1.RaftSnapshotHeader, error) {
	in := &frames{in: r}
	first, err := in.next()
	if err != nil {
		return nil, err
	}
	header := first.GetHeader()
	if header == nil {
		return nil, fmt.Errorf("%w: the header is missing", ErrCorrupt)
	}
	if header.GetFormat() != format && header.GetFormat() != formatWithContent {
		return nil, fmt.Errorf("raft snapshot format %d is unknown", header.GetFormat())
	}
	return header, store.Restore(header.GetIndex(), func(yield func([]byte, error) bool) {
		if err := readRecords(in, header.GetFormat() == format, yield); err != nil {
			yield(nil, err)
		}
	})
}

// frames reads frames and tracks its position, so that errors can locate a damaged frame.
type frames struct {
	in io.Reader
	// read is the number of bytes read so far.
	read int64
	// count is the number of complete frames read so far.
	count int
}

func (f *frames) Read(b []byte) (int, error) {
	n, err := f.in.Read(b)
	f.read += int64(n)
	return n, err
}

func (f *frames) next() (*statev1.EncodedFrame, error) {
	began := f.read
	frame, err := readFrame(f)
	if err != nil {
		return nil, fmt.Errorf("frame %d, from byte %d to %d: %w", f.count, began, f.read, err)
	}
	f.count++
	return frame, nil
}

// readRecords yields the records between header and trailer. If last is set, nothing may follow them.
func readRecords(in *frames, last bool, yield func([]byte, error) bool) error {
	var count uint64
	for {
		frame, err := in.next()
		if err != nil {
			return err
		}
		switch f := frame.GetFrame().(type) {
		case *statev1.EncodedFrame_Records:
			for _, record := range f.Records.GetRecords() {
				count++
				if !yield(record, nil) {
					return nil
				}
			}
		case *statev1.EncodedFrame_Trailer:
			if f.Trailer.GetRecords() != count {
				return fmt.Errorf("%w: %d records, the trailer says %d", ErrCorrupt, count, f.Trailer.GetRecords())
			}
			if !last {
				return nil
			}
			if n, _ := io.ReadFull(in, make([]byte, 1)); n > 0 {
				return fmt.Errorf("%w: bytes after the trailer", ErrCorrupt)
			}
			return nil
		default:
			return fmt.Errorf("%w: frame %d has an unexpected kind", ErrCorrupt, in.count-1)
		}
	}
}

func readFrame(r io.Reader) (*statev1.EncodedFrame, error) {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, noEOF(err))
	}
	length := binary.BigEndian.Uint32(head[0:4])
	if length > maxFrame {
		return nil, fmt.Errorf("%w: a frame of %d bytes", ErrCorrupt, length)
	}
	// Do not allocate the declared length up front if the frame is unusually large. The buffer grows as
	// data arrives, so a forged length cannot force a large allocation.
	var payload bytes.Buffer
	payload.Grow(int(min(length, 2*batchBytes)) + bytes.MinRead)
	if _, err := io.CopyN(&payload, r, int64(length)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, noEOF(err))
	}
	if crc32.Checksum(payload.Bytes(), castagnoli) != binary.BigEndian.Uint32(head[4:8]) {
		return nil, fmt.Errorf("%w: checksum mismatch", ErrCorrupt)
	}
	frame := &statev1.EncodedFrame{}
	if err := proto.Unmarshal(payload.Bytes(), frame); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return frame, nil
}

// noEOF turns io.EOF into io.ErrUnexpectedEOF: the stream must not end before its trailer.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
