package storage

import (
	"context"
	"io"
	"iter"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/musterhq/muster/internal/transport/egress"
)

// maxAttempts is how often the library sends a request, within about a second. A requester continues from there.
const maxAttempts = 4

// client has the connections to one bucket.
type client struct {
	requester
	bucket string
	close  func()

	// These are the library's methods. A field of type minio.Client would keep all of its methods in the binary.
	putObject      func(context.Context, string, string, io.Reader, int64, string, string, minio.PutObjectOptions) (minio.UploadInfo, error)
	getObject      func(context.Context, string, string, minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	listObjects    func(context.Context, string, minio.ListObjectsOptions) iter.Seq[minio.ObjectInfo]
	removeObject   func(context.Context, string, string, minio.RemoveObjectOptions) error
	beginUpload    func(context.Context, string, string, minio.PutObjectOptions) (string, error)
	putPart        func(context.Context, string, string, string, int, io.Reader, int64, minio.PutObjectPartOptions) (minio.ObjectPart, error)
	completeUpload func(context.Context, string, string, string, []minio.CompletePart, minio.PutObjectOptions) (minio.UploadInfo, error)
	abortUpload    func(context.Context, string, string, string) error
	listUploads    func(context.Context, string, string, bool) <-chan minio.ObjectMultipartInfo
	getLifecycle   func(context.Context, string) (*lifecycle.Configuration, error)
}

// connect returns a new client, which the caller closes.
func (b *bucket) connect() (*client, error) {
	keys, err := b.config.credentials()
	if err != nil {
		return nil, err
	}
	secure := b.endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.Proxy = egress.Proxy
	if b.config.CAFile+b.config.CA != "" {
		_, transport.TLSClientConfig.RootCAs, err = b.config.authorities()
		if err != nil {
			return nil, err
		}
	}
	options := &minio.Options{
		Creds: keys, BucketLookup: addressing[b.config.Addressing], Secure: secure, Region: b.config.Region, Transport: transport, MaxRetries: maxAttempts,
	}
	if s3utils.IsAmazonEndpoint(*b.endpoint) {
		options.Transport = regional{transport, keys}
	}
	core, err := minio.NewCore(b.endpoint.Host, options)
	if err != nil {
		return nil, err
	}
	core.SetS3EnableDualstack(false) // It would contact Amazon hosts other than the configured one.
	return &client{
		host: b.endpoint.Host, bucket: b.name, close: transport.CloseIdleConnections,
		putObject: core.PutObject, getObject: core.GetObject, listObjects: core.ListObjectsIter, removeObject: core.RemoveObject,
		beginUpload: core.NewMultipartUpload, putPart: core.PutObjectPart, completeUpload: core.CompleteMultipartUpload,
		abortUpload: core.AbortMultipartUpload, listUploads: core.ListIncompleteUploads, getLifecycle: core.GetBucketLifecycle,
	}, nil
}

// list returns the objects below a prefix that match, with names relative to the prefix.
func (c *client) list(ctx context.Context, options minio.ListObjectsOptions, match func(name string) bool) (files []File, err error) {
	err = c.request(ctx, func(ctx context.Context, expect func(int64)) error {
		files = nil
		for object := range c.listObjects(ctx, c.bucket, options) {
			if object.Err != nil {
				return object.Err
			}
			expect(0)
			name, ok := strings.CutPrefix(object.Key, options.Prefix)
			if ok && match(name) {
				files = append(files, File{Name: name, Size: object.Size})
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// remove accepts a missing object, which Google Cloud Storage reports if a request is repeated after its response was lost.
func (c *client) remove(ctx context.Context, key string) error {
	err := c.request(ctx, func(ctx context.Context, _ func(int64)) error {
		return c.removeObject(ctx, c.bucket, key, minio.RemoveObjectOptions{})
	})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}

// fallbackHost is where the library sends the requests for an Amazon region that it does not know.
const fallbackHost = "s3.us-east-1.amazonaws.com"

// regional sends those requests to the region's host instead.
type regional struct {
	next http.RoundTripper
	keys *credentials.Credentials
}

// signedRegion finds the region in a request's signature. The library may have learned it from the bucket.
var signedRegion = regexp.MustCompile(`/([a-z0-9-]+)/s3/aws4_request`)

// RoundTrip implements http.RoundTripper.
func (t regional) RoundTrip(r *http.Request) (*http.Response, error) {
	var region string
	if found := signedRegion.FindStringSubmatch(r.Header.Get("Authorization")); found != nil {
		region = found[1]
	}
	host := strings.TrimPrefix(AWSEndpoint(region), "https://")
	bucketLabel, isFallback := strings.CutSuffix(r.URL.Host, fallbackHost)
	if !isFallback || host == "" || host == fallbackHost {
		return t.next.RoundTrip(r)
	}
	keys, err := t.keys.GetWithContext(nil)
	if err != nil {
		return nil, err
	}
	moved := r.Clone(r.Context())
	moved.URL.Host = bucketLabel + host
	moved.Host = moved.URL.Host
	return t.next.RoundTrip(signer.SignV4(*moved, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}
