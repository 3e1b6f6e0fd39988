package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// castagnoli is the CRC polynomial with hardware support.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// typeEncrypted is set in the type of a stored entry whose data is encrypted.
const typeEncrypted raft.LogType = 0x80

// encrypt replaces an entry's data with its ciphertext, which it appends to boxes.
func encrypt(log *raft.Log, key *keyring.Key, boxes []byte) []byte {
	begin := len(boxes)
	boxes = key.Seal(boxes, log.Data, associatedData(log))
	log.Data, log.Type = boxes[begin:], log.Type|typeEncrypted
	return boxes
}

// associatedData binds an entry's ciphertext to its index, term and type.
func associatedData(log *raft.Log) []byte {
	place := binary.LittleEndian.AppendUint64(make([]byte, 0, 17), log.Index)
	return append(binary.LittleEndian.AppendUint64(place, log.Term), byte(log.Type))
}

// addChecksum prepends an entry's CRC-32C, little endian, to its extensions. raft-wal checks only its last
// batch, which detects a torn write but not later corruption. The checksum covers the encrypted entry, so
// corruption is detected without a key.
func addChecksum(log *raft.Log) {
	sum := binary.LittleEndian.AppendUint32(make([]byte, 0, crc32.Size+len(log.Extensions)), checksum(log))
	log.Extensions = append(sum, log.Extensions...)
}

// decodeEntry verifies and decrypts a stored entry.
func decodeEntry(log *raft.Log, ring *keyring.Ring) (err error) {
	if len(log.Extensions) < crc32.Size {
		return fmt.Errorf("%w: log entry has no checksum", datadir.ErrDamaged)
	}
	want := binary.LittleEndian.Uint32(log.Extensions)
	log.Extensions = log.Extensions[crc32.Size:]
	if len(log.Extensions) == 0 {
		log.Extensions = nil
	}
	if checksum(log) != want {
		return fmt.Errorf("%w: log entry does not match its checksum", datadir.ErrDamaged)
	}
	if log.Type&typeEncrypted == 0 {
		return nil
	}
	log.Type &^= typeEncrypted
	if log.Data, err = ring.Unseal(log.Data, associatedData(log)); errors.Is(err, keyring.ErrDamaged) {
		return fmt.Errorf("%w: log entry failed authenticated decryption", datadir.ErrDamaged)
	}
	return err
}

// checksum covers the whole entry except AppendedAt, which nothing depends on.
func checksum(log *raft.Log) uint32 {
	var head [25]byte
	binary.LittleEndian.PutUint64(head[0:], log.Index)
	binary.LittleEndian.PutUint64(head[8:], log.Term)
	binary.LittleEndian.PutUint64(head[16:], uint64(len(log.Data)))
	head[24] = byte(log.Type)
	sum := crc32.Checksum(head[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, log.Data)
	return crc32.Update(sum, castagnoli, log.Extensions)
}
