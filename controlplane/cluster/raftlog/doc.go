// Package raftlog reads the files in which nodes of earlier versions stored raft's log, term and
// votes (nodes/ID/log). Nodes convert these files when they start.
//
// # Files
//
// The directory contains the files 1.log, 2.log and so on. The first files may have been deleted. The
// last file is longer than its content, and is padded with zeros.
//
// A file begins with a header, followed by frames. The numbers are sizes in bytes:
//
//	file header   magic 8, number of the file 8, salt 4, zeros 8, checksum 4
//	frame         header 32, body, one byte 0xff, zeros up to a multiple of 32
//	frame header  checksum of the rest of the header 4, checksum of the body 4,
//	              length of the body 4, kind 1, type of entry 1, flags 1, zero 1,
//	              index 8, term 8
//
// Numbers are little-endian. Checksums are CRC-32C, seeded with the file's salt. A frame holds an
// entry, the value of a key such as the term, or an end marker, which means that another file follows.
// Each file begins with all values. An entry replaces any earlier entry with the same or a higher index.
//
// # After a crash
//
// The last write can be incomplete. Nothing relied on it, so it is ignored. A disk writes each
// 512-byte sector atomically, so the missing parts are whole sectors of zeros, and a frame header
// never spans two sectors. Any other inconsistency is damage, and Read returns an error with its
// position. Examples are a changed byte, a truncated file, a missing file, and an incomplete write
// that is followed by further writes.
package raftlog
