package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// partSize is the size of a buffered upload part, in bytes. S3 allows 10,000 parts.
const partSize = 8 << 20

// bucket implements Storage on S3.
type bucket struct {
	config   S3Config
	endpoint *url.URL
	name     string
	prefix   string // empty, or ends with a slash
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
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	return &bucket{config: config.S3, endpoint: endpoint, name: name, prefix: prefix}, nil
}

// Location implements Storage.
func (b *bucket) Location() string { return s3Scheme + strings.TrimSuffix(b.name+"/"+b.prefix, "/") }

// with calls S3 with a new client. Connections are not reused, because the next backup is hours away.
func (b *bucket) with(call func(*minio.Client) error) error {
	client, done, err := b.config.connect(b.endpoint)
	if err != nil {
		return err
	}
	defer done()
	return withErrorCode(call(client))
}

// withErrorCode adds the S3 error code, by which providers document their errors.
func withErrorCode(err error) error {
	if response := new(minio.ErrorResponse); errors.As(err, response) && response.Code != "" {
		return fmt.Errorf("S3 error %.64s: %w", response.Code, err)
	}
	return err
}

// Put implements Storage. Nothing is written to this machine's disk.
func (b *bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return b.with(func(client *minio.Client) error {
		from, to := io.Pipe()
		written := make(chan error, 1)
		go func() {
			err := write(to)
			if err != nil { // Not wrapped, because the client treats some errors as the end of the file.
				to.CloseWithError(errors.New(err.Error()))
			}
			_ = to.Close()
			written <- err
		}()
		// All providers support MD5, and buckets with Object Lock require it.
		_, err := client.PutObject(ctx, b.name, b.prefix+name, from, -1, minio.PutObjectOptions{
			PartSize: partSize, SendContentMd5: true, DisableContentSha256: true, ContentType: "application/octet-stream",
		})
		_ = from.Close()
		return cmp.Or(err, <-written)
	})
}

// Open implements Storage.
func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	client, done, err := b.config.connect(b.endpoint)
	if err != nil {
		return nil, err
	}
	body, _, _, err := minio.Core{Client: client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		done()
		return nil, withErrorCode(err)
	}
	return closeHook{body, done}, nil
}

// List implements Storage.
func (b *bucket) List(ctx context.Context, match func(string) bool) (files []File, err error) {
	err = b.with(func(client *minio.Client) error {
		for object := range client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
			if object.Err != nil {
				return object.Err
			}
			if name, ok := b.own(object.Key); ok && match(name) {
				files = append(files, File{Name: name, Size: object.Size})
			}
		}
		return ctx.Err()
	})
	return files, err
}

// own returns the name of an object directly under the prefix.
func (b *bucket) own(key string) (string, bool) {
	name, ok := strings.CutPrefix(key, b.prefix)
	return name, ok && !strings.Contains(name, "/")
}

// Remove implements Storage.
func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.with(func(client *minio.Client) error {
		return client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
}

// Sweep implements Storage. Incomplete multipart uploads are invisible, but billed.
func (b *bucket) Sweep(ctx context.Context, match func(string) bool) error {
	return b.with(func(client *minio.Client) (err error) {
		for upload := range client.ListIncompleteUploads(ctx, b.name, b.prefix, true) {
			err = cmp.Or(err, upload.Err)
			if name, ok := b.own(upload.Key); ok && match(name) {
				err = cmp.Or(err, minio.Core{Client: client}.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID))
			}
		}
		return err
	})
}
