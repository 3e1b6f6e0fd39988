package archive

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

const (
	// maxZeros is how much of its files' holes an archive stores as zeros. BusyBox cannot read the sparse format, so it
	// is used only where it saves much.
	maxZeros = 64 << 20
	// minSparse is the size up to which a file is not searched for holes.
	minSparse = 64 << 10
	// maxExtents keeps the map of a file below the 1 MiB that a tar.Reader accepts.
	maxExtents = 16 << 10
	// A file may have fillFactor times its data, and fillMargin more bytes, in holes that its map has no room for.
	fillFactor, fillMargin = 16, 16 << 30
	// sparseRecord begins the PAX records of GNU's sparse format.
	sparseRecord = "GNU.sparse"
)

var errScattered = budget.Exceeded("the file's data is scattered over more than %d ranges, which would add over %d GiB of zeros "+
	"to the archive: use a backup instead, or convert the file to a compact format such as qcow2", maxExtents, fillMargin>>30)

// sparseData returns the ranges to store of a sparse file, or nil for another file. The last range ends at size.
func (p *packer) sparseData(f *os.File, size int64) ([]filetree.Extent, error) {
	if size <= minSparse {
		return nil, nil
	}
	var data []filetree.Extent
	minHole, allocated := int64(1), int64(0)
	for x := range filetree.Extents(f, size) {
		if !x.Hole {
			data, allocated = appendRange(data, x, minHole), allocated+x.Length
		}
		// The smallest holes are stored as zeros until the map fits.
		for len(data) > maxExtents {
			minHole *= 2
			all := data
			data = data[:0]
			for _, x := range all {
				data = appendRange(data, x, minHole)
			}
		}
	}
	holes := size
	for _, x := range data {
		holes -= x.Length
	}
	if filled := size - holes - allocated; (filled-fillMargin)/fillFactor > allocated {
		return nil, errScattered
	}
	if holes < maxZeros-p.zeros {
		p.zeros += holes
		return nil, nil
	}
	return append(data, filetree.Extent{Offset: size}), nil
}

// appendRange adds a range, or extends the last range across a hole of less than minHole bytes.
func appendRange(data []filetree.Extent, x filetree.Extent, minHole int64) []filetree.Extent {
	if last := len(data) - 1; last >= 0 && x.Offset-data[last].Offset-data[last].Length < minHole {
		data[last].Length = x.Offset + x.Length - data[last].Offset
		return data
	}
	return append(data, x)
}

// addSparse writes a file in GNU's sparse format 1.0, in which the content starts with a map of the ranges.
func (p *packer) addSparse(h tar.Header, f *os.File, data []filetree.Extent) error {
	ranges := fmt.Appendf(nil, "%d\n", len(data))
	var stored int64
	for _, x := range data {
		ranges = fmt.Appendf(ranges, "%d\n%d\n", x.Offset, x.Length)
		stored += x.Length
	}
	ranges = append(ranges, padding(int64(len(ranges)))...)

	// A tar.Writer drops the format's records, so they have another name until they are encoded.
	alias := rand.Text()[:len(sparseRecord)]
	h.PAXRecords[alias+".major"] = "1"
	h.PAXRecords[alias+".minor"] = "0"
	h.PAXRecords[alias+".name"] = h.Name
	h.PAXRecords[alias+".realsize"] = strconv.FormatInt(h.Size, 10)
	h.Name, h.Size = "./GNUSparseFile.0/data", int64(len(ranges))+stored
	var encoded bytes.Buffer
	if err := tar.NewWriter(&encoded).WriteHeader(&h); err != nil {
		return err
	}
	header := bytes.ReplaceAll(encoded.Bytes(), []byte(alias), []byte(sparseRecord))
	if _, err := p.out.Write(append(header, ranges...)); err != nil {
		return err
	}
	for _, x := range data {
		if err := p.copy(p.out, f, x); err != nil {
			return err
		}
	}
	_, err := p.out.Write(padding(stored))
	return err
}

func padding(size int64) []byte { return make([]byte, -size&(blockSize-1)) }
