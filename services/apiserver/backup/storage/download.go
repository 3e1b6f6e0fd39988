package storage

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

// download reads an object. When the connection breaks, it requests the rest of the same version.
type download struct {
	client *client
	ctx    context.Context
	key    string

	etag   string
	offset int64
	// body is nil between two connections.
	body io.ReadCloser
}

func (d *download) connect() error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		options.Set("If-Match", `"`+d.etag+`"`)
	}
	body, info, header, err := d.client.getObject(d.ctx, d.client.bucket, d.key, options)
	if err != nil {
		return err
	}
	if d.offset > 0 && header.Get("Content-Range") == "" {
		_ = body.Close()
		return errRangeIgnored
	}
	d.body = body
	d.etag = info.ETag
	return nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (n int, err error) {
	isComplete := false
	err = d.client.retry(d.ctx, func() (err error) {
		if d.body == nil {
			if err := d.connect(); err != nil {
				return err
			}
		}
		n, err = d.body.Read(p)
		d.offset += int64(n)
		isComplete = errors.Is(err, io.EOF)
		if err == nil || isComplete {
			return nil
		}
		d.disconnect()
		if n > 0 {
			return nil
		}
		return err
	})
	if isComplete {
		return n, io.EOF
	}
	return n, withErrorCode(err)
}

func (d *download) disconnect() {
	if d.body != nil {
		_ = d.body.Close()
		d.body = nil
	}
}

// Close implements io.Closer.
func (d *download) Close() error {
	d.disconnect()
	d.client.close()
	return nil
}
