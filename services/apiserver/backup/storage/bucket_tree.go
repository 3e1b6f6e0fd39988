package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/minio/minio-go/v7"
)

// bucketTree implements Tree on S3, with one client for all requests.
type bucketTree struct {
	client *client
	prefix string
}

// Tree implements Storage.
func (b *bucket) Tree() (Tree, error) {
	c, err := b.connect()
	if err != nil {
		return nil, err
	}
	return &bucketTree{client: c, prefix: b.prefix}, nil
}

// access calls do with a file's key, and converts its error.
func (t *bucketTree) access(name string, do func(key string) error) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := do(t.prefix + name)
	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch {
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	case outOfSpace(response):
		return fullError{withErrorCode(err)}
	}
	return withErrorCode(err)
}

// Save implements Tree.
func (t *bucketTree) Save(ctx context.Context, name string, data []byte) error {
	return t.access(name, func(key string) error {
		_, err := t.client.put(ctx, key, data)
		return err
	})
}

// Load implements Tree.
func (t *bucketTree) Load(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = t.access(name, func(key string) error {
		return t.client.request(ctx, func(ctx context.Context, expect func(int64)) (err error) {
			data, err = t.load(ctx, key, offset, length, expect)
			return err
		})
	})
	return data, err
}

func (t *bucketTree) load(ctx context.Context, key string, offset, length int64, expect func(int64)) ([]byte, error) {
	var options minio.GetObjectOptions
	if length > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	} else if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	body, info, _, err := t.client.getObject(ctx, t.client.bucket, key, options)
	if minio.ToErrorResponse(err).Code == minio.InvalidRange {
		return nil, nil // The file ends before the offset.
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	t.client.responded.Store(true)
	switch {
	case length > 0 && info.Size > length:
		return nil, fmt.Errorf("read %s: %w", key, errRangeIgnored)
	case info.Size < 0:
		return nil, fmt.Errorf("read %s: %w", key, errNoLength)
	}
	length, err = span(key, offset+info.Size, offset, length)
	if err != nil {
		return nil, err
	}
	expect(length)
	data := make([]byte, length)
	_, err = io.ReadFull(body, data)
	return data, err
}

// List implements Tree.
func (t *bucketTree) List(ctx context.Context, dir string, recursive bool) (files []File, err error) {
	err = t.access(dir, func(key string) (err error) {
		options := minio.ListObjectsOptions{Prefix: key + "/", Recursive: recursive}
		files, err = t.client.list(ctx, options, func(name string) bool { return checkName(name) == nil })
		return err
	})
	return files, err
}

// Remove implements Tree.
func (t *bucketTree) Remove(ctx context.Context, name string) error {
	return t.access(name, func(key string) error { return t.client.remove(ctx, key) })
}

// Tidy implements Tree. Save uses no multipart uploads, so it leaves nothing behind.
func (t *bucketTree) Tidy(context.Context, string) error { return nil }

// Reserve implements Tree.
func (t *bucketTree) Reserve(context.Context, int64) error { return nil }

// Close implements Tree.
func (t *bucketTree) Close() { t.client.close() }
