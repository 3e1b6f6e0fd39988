package archive

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"

	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	// maxZeros is how much of its files' holes an archive stores as zeros. BusyBox cannot read the sparse format, so it
	// is used only where it saves much.
	maxZeros = 64 << 20
	// minSparse is the size up to which a file is not searched for holes.
	minSparse = 64 << 10
	// maxExtents keeps the map of a file below the 1 MiB that a tar.Reader accepts.
	maxExtents = 16 << 10
	// sparseRecord begins the PAX records of GNU's sparse format.
	sparseRecord = "GNU.sparse"
)

// sparseData returns the ranges to store of a sparse file, or nil for another file. The last range ends at size.
func (p *packer) sparseData(f *os.File, size int64) []filetree.Extent {
	if size <= minSparse {
		return nil
	}
	var data []filetree.Extent
	var holes, end int64
	for x := range filetree.Extents(f, size) {
		if len(data) == maxExtents {
			break
		}
		end = x.Offset + x.Length
		if x.Hole {
			holes += x.Length
		} else {
			data = append(data, x)
		}
	}
	if holes < maxZeros-p.zeros {
		p.zeros += holes
		return nil
	}
	return append(data, filetree.Extent{Offset: end, Length: size - end})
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
