package objects

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
)

// blockSize is the unit in which a range of a content file is verified.
const blockSize = 64 << 10

// blockSums is an io.Writer that computes the CRC-32 of each block of its input.
type blockSums struct {
	sums []uint32
	size int64
}

func (b *blockSums) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0; {
		filled := int(b.size % blockSize)
		if filled == 0 {
			b.sums = append(b.sums, 0)
		}
		n := min(len(rest), blockSize-filled)
		last := len(b.sums) - 1
		b.sums[last] = crc32.Update(b.sums[last], crc32.IEEETable, rest[:n])
		b.size += int64(n)
		rest = rest[n:]
	}
	return len(data), nil
}

// verification describes a file as it was when it last matched its SHA-256.
type verification struct {
	stamp  stamp
	blocks []uint32
}

// matches reports whether the blocks that hold a file's bytes from start up to end are unchanged.
func (v verification) matches(file *os.File, start, end int64) bool {
	if info, err := file.Stat(); err != nil || stampOf(info) != v.stamp || start > end || end > v.stamp.size {
		return false
	}
	first := start / blockSize
	after := (end + blockSize - 1) / blockSize
	var read blockSums
	_, err := io.Copy(&read, io.NewSectionReader(file, first*blockSize, (after-first)*blockSize))
	return err == nil && slices.Equal(read.sums, v.blocks[first:after])
}

// openRange opens a file after verifying only its bytes from start up to end. It fails if the file has not been
// verified as a whole before.
func (f *folder) openRange(d digest, start, end int64) (*os.File, error) {
	known, ok := f.verified.Load(d)
	if !ok {
		return nil, errors.New("the checksums of the file's blocks are not known")
	}
	file, err := os.Open(f.path(d))
	if err != nil {
		return nil, err
	}
	if !known.(verification).matches(file, start, end) {
		return nil, errors.Join(errDamaged, file.Close())
	}
	return file, nil
}
