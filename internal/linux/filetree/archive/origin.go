package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"io"
	"strings"
)

// The origin is a comment in a global header, which tar programs skip without a warning.
const (
	originRecord = "comment"
	originPrefix = "muster-volume-export:"
	// originSize is the length of that header with its one block of records.
	originSize = 2 * blockSize
)

// WriteOrigin starts an export with the name of its PVC, as NAMESPACE/NAME. Pack follows.
func WriteOrigin(w io.Writer, claim string) error {
	out := tar.NewWriter(w)
	h := &tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{originRecord: originPrefix + claim}}
	if err := out.WriteHeader(h); err != nil {
		return err
	}
	return out.Flush()
}

// PeekOrigin returns the PVC that an archive claims to be an export of, or "". Anyone can write such a claim. The
// returned reader has the whole archive, and r must repeat an error that it has returned.
func PeekOrigin(r io.Reader) (claim string, whole io.Reader) {
	buffered := bufio.NewReaderSize(r, originSize)
	start, _ := buffered.Peek(originSize)
	h, err := tar.NewReader(bytes.NewReader(start)).Next()
	if err != nil || h.Typeflag != tar.TypeXGlobalHeader {
		return "", buffered
	}
	claim, isExport := strings.CutPrefix(h.PAXRecords[originRecord], originPrefix)
	if !isExport {
		return "", buffered
	}
	return claim, buffered
}
