package logs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/file/durable"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// A node's file of entries is a sequence of frames. A frame has the length and the CRC-32 of its content, each in four bytes, and
// then a KeepLogEntriesRequest. The file is rewritten from the memory once it has twice the memory's limit.

const (
	frameHeader = 8
	maxFileSize = 2 * maxSize
)

func framesOf(entries []*entry) (frames []byte, err error) {
	for batch := range batchesOf(entries) {
		content, err := proto.Marshal(&clusterv1.KeepLogEntriesRequest{Entries: batch})
		if err != nil {
			return nil, err
		}
		frames = binary.BigEndian.AppendUint32(frames, uint32(len(content)))
		frames = binary.BigEndian.AppendUint32(frames, crc32.ChecksumIEEE(content))
		frames = append(frames, content...)
	}
	return frames, nil
}

// Load reads the node's file. It stops at a frame that a crash has torn, which was never acknowledged. The other nodes have
// the entries after a frame that is damaged.
func (r *Replica) Load() error {
	frames, err := os.ReadFile(r.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the log events: %w", err)
	}
	for len(frames) >= frameHeader {
		length := frameHeader + int64(binary.BigEndian.Uint32(frames))
		var batch clusterv1.KeepLogEntriesRequest
		if length > int64(len(frames)) ||
			crc32.ChecksumIEEE(frames[frameHeader:length]) != binary.BigEndian.Uint32(frames[4:]) ||
			proto.Unmarshal(frames[frameHeader:length], &batch) != nil {
			break
		}
		r.events.merge(entriesOf(batch.GetEntries()))
		r.fileSize += length
		frames = frames[length:]
	}
	r.isFileWhole = len(frames) == 0
	return nil
}

// keep stores entries on the disk, and then in memory.
func (r *Replica) keep(entries []*entry) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	if entries = r.events.unknown(entries); len(entries) > 0 && r.File != "" {
		err := r.write(entries)
		if r.isFileWhole = err == nil; err != nil {
			return fmt.Errorf("store the log events: %w", err)
		}
	}
	r.events.merge(entries)
	return nil
}

// write appends entries to the file. r.writing is held.
func (r *Replica) write(entries []*entry) error {
	isRewritten := !r.isFileWhole || r.fileSize > maxFileSize
	if isRewritten {
		earlier, _ := r.events.all()
		entries = append(earlier, entries...)
	}
	frames, err := framesOf(entries)
	if err != nil {
		return err
	}
	if isRewritten {
		r.fileSize = int64(len(frames))
		return durable.WriteFile(durable.Host{}, r.File, frames)
	}
	file, err := durable.Host{}.Open(r.File, false)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(frames, r.fileSize)
	r.fileSize += int64(len(frames))
	return errors.Join(err, file.Sync(), file.Close())
}
