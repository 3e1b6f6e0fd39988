package release

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// debMagic begins an ar archive, which a Debian package is.
const debMagic = "!<arch>\n"

// unpackDeb returns the binary in a Debian package.
func unpackDeb(source io.Reader) (io.Reader, error) {
	skip := int64(len(debMagic))
	for {
		var header [60]byte
		_, err := io.CopyN(io.Discard, source, skip)
		if err == nil {
			_, err = io.ReadFull(source, header[:])
		}
		if err != nil {
			return nil, fmt.Errorf("read package: %w", err)
		}
		name := strings.TrimRight(string(header[:16]), " /")
		size, err := strconv.ParseUint(strings.TrimSpace(string(header[48:58])), 10, 40)
		if err != nil {
			return nil, errors.New("the package is damaged: download it again")
		}
		if compression, isData := strings.CutPrefix(name, "data.tar"); isData {
			return unpackData(io.LimitReader(source, int64(size)), compression)
		}
		skip = int64(size + size%2)
	}
}

func unpackData(data io.Reader, compression string) (io.Reader, error) {
	switch compression {
	case "":
		return unpackTar(data)
	case ".gz":
		return unpackGzip(data)
	case ".zst":
		plain, err := zstd.NewReader(data, zstd.WithDecoderConcurrency(1)) // This starts no goroutine to stop.
		if err != nil {
			return nil, err
		}
		return unpackTar(plain)
	}
	return nil, fmt.Errorf("the package has the unsupported compression %q: use the release's .tar.gz", compression)
}
