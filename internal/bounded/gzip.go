package bounded

import (
	"compress/gzip"
	"io"
)

// Gzip returns a reader of the decompressed data. It fails with a LimitError if there are more than limit bytes.
func Gzip(compressed io.Reader, limit int) (io.Reader, error) {
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		return nil, err
	}
	return &limitedReader{from: io.LimitReader(plain, int64(limit)+1), limit: limit}, nil
}

type limitedReader struct {
	from        io.Reader // has at most one byte more than the limit
	read, limit int
}

func (r *limitedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.read += n
	if r.read > r.limit {
		return max(n-1, 0), Exceeded("the decompressed data has more than %d bytes", r.limit)
	}
	return n, err
}
