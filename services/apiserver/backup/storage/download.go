package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// download reads an object. When the connection breaks or falls silent, it requests the rest of the same version.
type download struct {
	client *client
	ctx    context.Context
	key    string

	etag   string
	offset int64
	// body is nil between two connections. cancel ends its request.
	body   io.ReadCloser
	cancel context.CancelFunc
}

// watch calls wait, and ends the request if that takes too long. The time between two reads is the caller's, and does not count.
func (d *download) watch(wait func() error) error {
	timer := time.AfterFunc(requestTime, d.cancel)
	err := wait()
	if !timer.Stop() && err != nil {
		return fmt.Errorf("%w: %s has sent nothing for %v", ErrStalled, d.client.host, requestTime)
	}
	return err
}

func (d *download) connect() error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		options.Set("If-Match", `"`+d.etag+`"`)
	}
	ctx, cancel := context.WithCancel(d.ctx)
	d.cancel = cancel
	err := d.watch(func() error {
		body, info, header, err := d.client.getObject(ctx, d.client.bucket, d.key, options)
		if err != nil {
			return err
		}
		d.body = body
		if d.offset > 0 && header.Get("Content-Range") == "" {
			return errRangeIgnored
		}
		d.etag = info.ETag
		return nil
	})
	if err != nil {
		d.disconnect()
	}
	return err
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
		err = d.watch(func() (err error) {
			n, err = d.body.Read(p)
			return err
		})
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
	d.cancel()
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
