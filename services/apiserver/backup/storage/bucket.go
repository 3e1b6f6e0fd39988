package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// bucket implements Storage on S3.
type bucket struct {
	config   S3Config
	endpoint *url.URL
	name     string
	prefix   string // empty, or ends with a slash
	// isVersioned is set once the bucket has given a stored object a version.
	isVersioned atomic.Bool
}

func newBucket(config Config) (*bucket, error) {
	endpoint, err := config.S3.check()
	if err != nil {
		return nil, err
	}
	name, prefix, _ := strings.Cut(strings.TrimPrefix(config.Location, s3Scheme), "/")
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, &Fault{Field: FieldLocation, Reason: err.Error(), Err: fmt.Errorf("the bucket in s3://BUCKET/PREFIX: %w", err)}
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return &bucket{config: config.S3, endpoint: endpoint, name: name, prefix: prefix}, nil
}

// Location implements Storage.
func (b *bucket) Location() string { return s3Scheme + strings.TrimSuffix(b.name+"/"+b.prefix, "/") }

// with calls S3 with a new client. Connections are not reused, because the next backup is an hour away.
func (b *bucket) with(call func(*client) error) error {
	c, err := b.connect()
	if err != nil {
		return err
	}
	defer c.close()
	return withErrorCode(call(c))
}

// Put implements Storage. Nothing is written to this machine's disk.
func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return b.with(func(c *client) error {
		from, to := io.Pipe()
		written := make(chan error, 1)
		go func() {
			err := write(to)
			if err != nil { // Not wrapped, because io.EOF would mean the end of the file.
				to.CloseWithError(errors.New(err.Error()))
			}
			_ = to.Close()
			written <- err
		}()
		stored, err := c.upload(ctx, b.prefix+name, from)
		_ = from.Close()
		if stored.VersionID != "" && stored.VersionID != "null" {
			b.isVersioned.Store(true)
		}
		return cmp.Or(err, <-written)
	})
}

// Open implements Storage.
func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c, err := b.connect()
	if err != nil {
		return nil, err
	}
	d := &download{client: c, ctx: ctx, key: b.prefix + name}
	if err := c.retry(ctx, d.connect); err != nil {
		c.close()
		return nil, withErrorCode(err)
	}
	return d, nil
}

// List implements Storage.
func (b *bucket) List(ctx context.Context, match func(string) bool) (files []File, err error) {
	err = b.with(func(c *client) (err error) {
		files, err = c.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix}, func(name string) bool { return isFlat(name) && match(name) })
		return err
	})
	return files, err
}

// isFlat reports whether a name is directly under the prefix.
func isFlat(name string) bool { return !strings.Contains(name, "/") }

// Remove implements Storage.
func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.with(func(c *client) error { return c.remove(ctx, b.prefix+name) })
}

// Sweep implements Storage. Incomplete multipart uploads are invisible, but billed.
func (b *bucket) Sweep(ctx context.Context, match func(string) bool) error {
	return b.with(func(c *client) (err error) {
		for upload := range c.listUploads(ctx, b.name, b.prefix, true) {
			err = cmp.Or(err, upload.Err)
			name, ok := strings.CutPrefix(upload.Key, b.prefix)
			if ok && isFlat(name) && match(name) {
				err = cmp.Or(err, c.abortUpload(ctx, b.name, upload.Key, upload.UploadID))
			}
		}
		return err
	})
}

// KeepsDeletedFiles reports whether a destination is a versioned bucket in which no lifecycle rule is known to expire
// the old versions. Only a bucket's response to Put reveals its versioning, so call Put first.
func KeepsDeletedFiles(ctx context.Context, s Storage) bool {
	b, ok := s.(*bucket)
	if !ok || !b.isVersioned.Load() {
		return false
	}
	expires := false
	_ = b.with(func(c *client) error { // The credentials need not allow this request.
		config, err := c.getLifecycle(ctx, b.name)
		expires = err == nil && slices.ContainsFunc(config.Rules, b.expiresVersions)
		return err
	})
	return !expires
}

func (b *bucket) expiresVersions(rule lifecycle.Rule) bool {
	filter := rule.RuleFilter
	isCovered := strings.HasPrefix(b.prefix, cmp.Or(filter.Prefix, rule.Prefix)) && filter.Tag.IsEmpty() && filter.And.IsEmpty()
	return isCovered && rule.Status == "Enabled" && rule.NoncurrentVersionExpiration.NoncurrentDays > 0
}
