package storage

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// partSize is the size of a buffered upload part, in bytes. S3 allows 10,000 parts.
	partSize = 8 << 20
	// abortTimeout bounds the removal of a failed upload's parts, which outlives the caller's context.
	abortTimeout = 5 * time.Second
)

func putOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{DisableContentSha256: true, ContentType: "application/octet-stream"}
}

// contentMD5 returns the checksum that all providers support, and that buckets with Object Lock require.
func contentMD5(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// put stores an object with one request.
func (c *client) put(ctx context.Context, key string, data []byte) (info minio.UploadInfo, err error) {
	err = c.request(ctx, func(ctx context.Context, expect func(int64)) (err error) {
		expect(int64(len(data)))
		info, err = c.putObject(ctx, c.bucket, key, bytes.NewReader(data), int64(len(data)), contentMD5(data), "", putOptions())
		return err
	})
	return info, err
}

// upload stores an object of unknown size. The library would send that to Google Cloud Storage in one request without a
// length or a checksum, which cannot be repeated.
func (c *client) upload(ctx context.Context, key string, from io.Reader) (info minio.UploadInfo, err error) {
	var first bytes.Buffer
	_, err = io.CopyN(&first, from, partSize)
	if errors.Is(err, io.EOF) {
		return c.put(ctx, key, first.Bytes())
	}
	if err != nil {
		return info, err
	}
	var id string
	err = c.request(ctx, func(ctx context.Context, _ func(int64)) (err error) {
		id, err = c.beginUpload(ctx, c.bucket, key, putOptions())
		return err
	})
	if err != nil {
		return info, err
	}
	parts, size, err := c.uploadParts(ctx, key, id, &first, from)
	if err == nil {
		info, err = c.complete(ctx, key, id, parts, size)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = c.abortUpload(ctx, c.bucket, key, id) // Sweep tries again.
	}
	return info, err
}

// complete joins the parts of an object of size bytes. If the response is lost, the repeated request may find no upload.
func (c *client) complete(ctx context.Context, key, id string, parts []minio.CompletePart, size int64) (info minio.UploadInfo, err error) {
	err = c.request(ctx, func(ctx context.Context, _ func(int64)) (err error) {
		info, err = c.completeUpload(ctx, c.bucket, key, id, parts, putOptions())
		return err
	})
	if minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
		return info, err
	}
	stored, _ := c.list(ctx, minio.ListObjectsOptions{Prefix: key}, func(suffix string) bool { return suffix == "" })
	if len(stored) == 1 && stored[0].Size == size {
		return info, nil
	}
	return info, err
}

// uploadParts sends the content of part, and then the rest.
func (c *client) uploadParts(ctx context.Context, key, id string, part *bytes.Buffer, rest io.Reader) (parts []minio.CompletePart, size int64, _ error) {
	for part.Len() > 0 {
		number := len(parts) + 1
		data := part.Bytes()
		options := minio.PutObjectPartOptions{Md5Base64: contentMD5(data), DisableContentSha256: true}
		var stored minio.ObjectPart
		err := c.request(ctx, func(ctx context.Context, expect func(int64)) (err error) {
			expect(int64(len(data)))
			stored, err = c.putPart(ctx, c.bucket, key, id, number, bytes.NewReader(data), int64(len(data)), options)
			return err
		})
		if err != nil {
			return nil, 0, err
		}
		size += int64(len(data))
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: stored.ETag})
		part.Reset()
		_, err = io.CopyN(part, rest, partSize)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, 0, err
		}
	}
	return parts, size, nil
}
