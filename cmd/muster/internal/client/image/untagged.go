package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Untagged is an OCI image that only its digest names.
type Untagged struct {
	Repository, Digest string
	Manifest           []byte
	Blobs              []Blob
}

// Blob is a layer or a configuration.
type Blob struct {
	Digest v1.Hash
	Size   int64
	// Open is called once for each server.
	Open func() (io.ReadCloser, error)
}

// Servers is the built-in registry, for images without tags. Its methods return ErrDenied if the user lacks a permission.
type Servers []Target

// request returns the response of the first server that is available.
func (s Servers) request(ctx context.Context, method, path string) (*shortResponse, error) {
	var errs []error
	for _, target := range s {
		response, err := target.do(ctx, method, "/v2/"+path, nil, 0, nil)
		switch {
		case err != nil:
			errs = append(errs, err)
		case response.status >= http.StatusInternalServerError:
			errs = append(errs, response.expect(http.StatusOK))
		case response.status == http.StatusForbidden:
			return nil, ErrDenied
		default:
			return response, nil
		}
	}
	return nil, fmt.Errorf("the built-in registry is unavailable: %w", errors.Join(errs...))
}

// CheckPush tests the permission to push. It stores nothing, because an empty manifest is invalid.
func (s Servers) CheckPush(ctx context.Context, repository string) error {
	_, err := s.request(ctx, http.MethodPut, repository+"/manifests/permission-check")
	return err
}

// Has reports whether an image was pushed completely.
func (s Servers) Has(ctx context.Context, repository, digest string) (bool, error) {
	response, err := s.request(ctx, http.MethodGet, repository+"/manifests/"+digest)
	if err != nil || response.status == http.StatusNotFound {
		return false, err
	}
	return true, response.expect(http.StatusOK)
}

// Push uploads an image to all servers. Like Load, it fails only if no server accepts the image.
func (s Servers) Push(ctx context.Context, image Untagged, title string, progress *Progress) error {
	defer progress.start()()
	var size int64
	for _, blob := range image.Blobs {
		size += blob.Size
	}
	var failures []error
	for _, target := range s {
		progress.begin(sending, title+": uploading to "+target.Name, size)
		target.sent = func(n int64) { progress.add(sending, n) }
		if err := target.pushUntagged(ctx, image); err != nil {
			failures = append(failures, fmt.Errorf("push to %s: %w", target.Name, err))
		}
	}
	if len(failures) < len(s) {
		return nil
	}
	return errors.Join(failures...)
}

func (t Target) pushUntagged(ctx context.Context, image Untagged) error {
	for _, blob := range image.Blobs {
		if err := t.blob(ctx, image.Repository, blob.Digest, blob.Size, blob.Open); err != nil {
			return err
		}
	}
	return t.manifest(ctx, image.Repository, image.Digest, image.Manifest, types.OCIManifestSchema1)
}

// Remove deletes what exists of an image, except the blobs that another image needs.
func (s Servers) Remove(ctx context.Context, repository, digest string, blobs []string) error {
	paths := []string{"/manifests/" + digest}
	for _, blob := range blobs {
		paths = append(paths, "/blobs/"+blob)
	}
	for _, path := range paths {
		response, err := s.request(ctx, http.MethodDelete, repository+path)
		if err == nil && response.status != http.StatusNotFound && response.status != http.StatusConflict {
			err = response.expect(http.StatusAccepted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
