package storage

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// A request to a bucket may take requestTime, plus the time that its content needs at minRate bytes per second.
const (
	requestTime = 2 * time.Minute
	minRate     = 32 << 10
)

// bucketTree implements Tree on S3, with one client for all requests.
type bucketTree struct {
	host, name, prefix string
	done               func()

	// These are the client's methods. A field of type minio.Client would keep all of its methods in the binary.
	putObject    func(context.Context, string, string, io.Reader, int64, minio.PutObjectOptions) (minio.UploadInfo, error)
	getObject    func(context.Context, string, string, minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	listObjects  func(context.Context, string, minio.ListObjectsOptions) iter.Seq[minio.ObjectInfo]
	removeObject func(context.Context, string, string, minio.RemoveObjectOptions) error
}

// Tree implements Storage.
func (b *bucket) Tree() (Tree, error) {
	client, done, err := b.config.connect(b.endpoint)
	if err != nil {
		return nil, err
	}
	return &bucketTree{
		host: client.EndpointURL().Host, name: b.name, prefix: b.prefix, done: done,
		putObject: client.PutObject, getObject: minio.Core{Client: client}.GetObject, listObjects: client.ListObjectsIter, removeObject: client.RemoveObject,
	}, nil
}

// request runs do with the object's key. do calls expect to restart the timeout for that many bytes.
func (t *bucketTree) request(ctx context.Context, name string, do func(ctx context.Context, key string, expect func(bytes int64)) error) error {
	if err := checkName(name); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(requestTime, func() {
		cancel(fmt.Errorf("%w: %s did not respond, or transferred less than %d KiB/s", ErrStalled, t.host, minRate>>10))
	})
	defer timer.Stop()
	err := do(ctx, t.prefix+name, func(bytes int64) { timer.Reset(requestTime + time.Duration(bytes/minRate)*time.Second) })
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	case outOfSpace(minio.ToErrorResponse(err)):
		return fullError{withErrorCode(err)}
	}
	return withErrorCode(err)
}

// outOfSpace recognizes the responses to a full disk or an exceeded quota, for which S3 has no standard code.
func outOfSpace(r minio.ErrorResponse) bool {
	text := strings.ToLower(r.Code + " " + r.Message)
	says := func(word string) bool { return strings.Contains(text, word) }
	words := []string{"quota", "storagefull", "cap exceeded", "no space"}
	return r.StatusCode == http.StatusInsufficientStorage || slices.ContainsFunc(words, says)
}

// Save implements Tree.
func (t *bucketTree) Save(ctx context.Context, name string, data []byte) error {
	return t.request(ctx, name, func(ctx context.Context, key string, expect func(int64)) error {
		expect(int64(len(data)))
		_, err := t.putObject(ctx, t.name, key, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{
			DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true, ContentType: "application/octet-stream",
		})
		return err
	})
}

// Load implements Tree.
func (t *bucketTree) Load(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = t.request(ctx, name, func(ctx context.Context, key string, expect func(int64)) error {
		var options minio.GetObjectOptions
		if length > 0 {
			options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
		} else if offset > 0 {
			options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		}
		body, info, _, err := t.getObject(ctx, t.name, key, options)
		if minio.ToErrorResponse(err).Code == minio.InvalidRange {
			return nil // The file ends before the offset.
		} else if err != nil {
			return err
		}
		defer body.Close()
		if length > 0 && info.Size > length {
			return fmt.Errorf("read %s: the S3 endpoint ignored the requested range", name)
		}
		if info.Size < 0 {
			return fmt.Errorf("read %s: the S3 endpoint sent no Content-Length", name)
		}
		length, err := span(name, offset+info.Size, offset, length)
		if err != nil {
			return err
		}
		expect(length)
		data = make([]byte, length)
		_, err = io.ReadFull(body, data)
		return err
	})
	return data, err
}

// List implements Tree.
func (t *bucketTree) List(ctx context.Context, dir string, recursive bool) (files []File, err error) {
	err = t.request(ctx, dir, func(ctx context.Context, key string, expect func(int64)) error {
		for object := range t.listObjects(ctx, t.name, minio.ListObjectsOptions{Prefix: key + "/", Recursive: recursive}) {
			if object.Err != nil {
				return object.Err
			}
			expect(0)
			if name, ok := strings.CutPrefix(object.Key, key+"/"); ok && checkName(name) == nil {
				files = append(files, File{Name: name, Size: object.Size})
			}
		}
		return ctx.Err()
	})
	return files, err
}

// Remove implements Tree.
func (t *bucketTree) Remove(ctx context.Context, name string) error {
	return ignoreMissing(t.request(ctx, name, func(ctx context.Context, key string, _ func(int64)) error {
		return t.removeObject(ctx, t.name, key, minio.RemoveObjectOptions{})
	}))
}

// Tidy implements Tree. Save uses no multipart uploads, so it leaves nothing behind.
func (t *bucketTree) Tidy(context.Context, string) error { return nil }

// Reserve implements Tree.
func (t *bucketTree) Reserve(context.Context, int64) error { return nil }

// Close implements Tree.
func (t *bucketTree) Close() { t.done() }
