package restic

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	// maxBlobSize bounds a decompressed blob, and thereby the listing of one directory.
	maxBlobSize  = MaxFileSize - 8<<20
	blobsPerPack = 8192
	// compressedFlag is added to the type of a compressed blob in a pack's header.
	compressedFlag = 2
)

// packSize returns the size from which a pack is complete. Packs of trees are small, because readers cache them.
func packSize(t blobType) int {
	if t == treeBlob {
		return 1 << 20
	}
	return 3 << 20
}

// pack describes a file of blobs.
type pack struct {
	ID    ID     `json:"id"`
	Blobs []blob `json:"blobs"`
}

// size returns the size of the pack's file.
func (p *pack) size() int64 {
	size := int64(sealOverhead + 4)
	for _, b := range p.Blobs {
		size += int64(b.Length) + 1 + 4 + int64(len(b.ID))
		if b.Uncompressed != 0 {
			size += 4
		}
	}
	return size
}

// appendHeader completes the file, which holds the pack's blobs.
func (p *pack) appendHeader(file []byte, k *key) []byte {
	var header []byte
	for _, b := range p.Blobs {
		if b.Uncompressed == 0 {
			header = binary.LittleEndian.AppendUint32(append(header, byte(b.Type)), b.Length)
		} else {
			header = binary.LittleEndian.AppendUint32(append(header, byte(b.Type)+compressedFlag), b.Length)
			header = binary.LittleEndian.AppendUint32(header, b.Uncompressed)
		}
		header = append(header, b.ID[:]...)
	}
	return binary.LittleEndian.AppendUint32(k.seal(file, header), uint32(len(header)+sealOverhead))
}

// parseHeader returns the blobs of a pack's file, or nil if its header is damaged.
func parseHeader(file []byte, k *key) (blobs []blob) {
	end := int64(len(file)) - 4
	if end < 0 {
		return nil
	}
	start := end - int64(binary.LittleEndian.Uint32(file[end:]))
	if start < 0 {
		return nil
	}
	header, _ := k.open(bytes.Clone(file[start:end]))
	for offset := uint32(0); len(header) > 0; {
		compressed := header[0]&compressedFlag != 0
		size := 1 + 4 + len(ID{})
		if compressed {
			size += 4
		}
		if len(header) < size {
			return nil
		}
		b := blob{Offset: offset, Length: binary.LittleEndian.Uint32(header[1:])}
		b.Type, b.ID = blobType(header[0]&1), ID(header[size-len(ID{}):size])
		if compressed {
			b.Uncompressed = binary.LittleEndian.Uint32(header[5:])
		}
		blobs = append(blobs, b)
		offset, header = offset+b.Length, header[size:]
	}
	return blobs
}

// fits reports whether a file of that size can be the pack.
func (p *pack) fits(size int64) bool {
	return size == p.size() && !slices.ContainsFunc(p.Blobs, func(b blob) bool { return !b.fits(size) })
}
