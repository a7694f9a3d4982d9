package cluster

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// A seal is the checksum of a log entry. It is stored in the entry's Extensions, which raft
// replicates with the data. A node ignores a seal that it does not know, so nodes of different
// versions work together. The first byte of a seal is its kind.
const (
	// dataSeal marks a checksum that covers only the entry's data, as a CRC-32C. Proposals use it, because
	// raft has not assigned their index and term yet. Data formats before version 4 also store it on disk.
	dataSeal      = 1
	dataSealBytes = 5
	// entrySeal marks a checksum with two parts: the CRC-32C of the entry's data, and the CRC-32C of its
	// index, term and type.
	entrySeal      = 2
	entrySealBytes = 9
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal returns the checksum of a proposal's data, in the dataSeal format.
func seal(data []byte) []byte {
	return binary.BigEndian.AppendUint32([]byte{dataSeal}, crc32.Checksum(data, castagnoli))
}

// completeSeal extends an entry's checksum to cover its index, term and type, just before the entry is
// stored. It reuses the data checksum from the proposal, so that corruption of the data since then is still
// detected.
func completeSeal(log *raft.Log) {
	if len(log.Extensions) == 0 {
		log.Extensions = seal(log.Data)
	}
	if hasSeal(log, dataSeal, dataSealBytes) {
		complete := append([]byte{entrySeal}, log.Extensions[1:]...)
		log.Extensions = binary.BigEndian.AppendUint32(complete, headerSum(log))
	}
}

func headerSum(log *raft.Log) uint32 {
	var header [17]byte
	binary.BigEndian.PutUint64(header[0:], log.Index)
	binary.BigEndian.PutUint64(header[8:], log.Term)
	header[16] = byte(log.Type)
	return crc32.Checksum(header[:], castagnoli)
}

func hasSeal(log *raft.Log, kind byte, length int) bool {
	return len(log.Extensions) == length && log.Extensions[0] == kind
}

// sealed reports whether an entry has a checksum in a format that this version knows.
func sealed(log *raft.Log) bool {
	return hasSeal(log, dataSeal, dataSealBytes) || hasSeal(log, entrySeal, entrySealBytes)
}

// intact reports whether an entry is free of corruption, as far as its checksum can show.
func intact(log *raft.Log) bool {
	if sealed(log) && binary.BigEndian.Uint32(log.Extensions[1:]) != crc32.Checksum(log.Data, castagnoli) {
		return false
	}
	if hasSeal(log, entrySeal, entrySealBytes) {
		return binary.BigEndian.Uint32(log.Extensions[dataSealBytes:]) == headerSum(log)
	}
	// Entries from older versions have no checksum over their type. Check at least that commands and
	// configurations have data, and that no-ops and barriers have none.
	switch log.Type {
	case raft.LogCommand, raft.LogConfiguration:
		return len(log.Data) > 0
	case raft.LogNoop, raft.LogBarrier:
		return len(log.Data) == 0
	}
	return false
}
