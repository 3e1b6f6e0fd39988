package imageregistry

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/singleflight"
)

// blobs are image layers and configurations. They are stored by digest only.
type blobs struct {
	store    store
	peers    *peers
	fetching singleflight.Group
}

// ensure fetches a missing blob from another server. It returns errNotFound if no server has it.
func (b *blobs) ensure(ctx context.Context, name string, d digest.Digest) error {
	if here, err := b.store.has(blobsDir, d); here || err != nil {
		return err
	}
	if !peersAllowed(ctx) {
		return errNotFound
	}
	// The fetch is shared by all waiters, so it outlives the first one's context.
	_, err, _ := b.fetching.Do(d.String(), func() (any, error) {
		return nil, b.peers.blob(context.WithoutCancel(ctx), name, d, b.store)
	})
	return err
}

// findBlob makes a repository's blob available on this server, or returns errNotFound.
func (r *Registry) findBlob(req *http.Request, name string, d digest.Digest) error {
	if err := r.blobs.ensure(req.Context(), name, d); err != nil {
		return err
	}
	return r.checkHas(req, name, blobsDir, d)
}

func (r *Registry) serveBlob(w http.ResponseWriter, req *http.Request, to target) error {
	d, err := parseDigest(to.reference)
	if err != nil {
		return err
	}
	defer r.leases.pin(d)()
	if err := r.findBlob(req, to.name, d); err != nil {
		return err
	}
	if req.Method == http.MethodHead && mayPush(req) { // The client will skip the upload.
		r.leases.grant(to.name, time.Now(), d)
	}
	f, err := os.Open(r.store.path(blobsDir, d))
	if err != nil {
		return err
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	serveContent(w, req, d, f)
	return nil
}

// isStored reports whether a part of an image is a blob in the registry, and neither external nor inline.
func isStored(part ocispec.Descriptor) bool {
	return len(part.URLs) == 0 && len(part.Data) == 0 && types.MediaType(part.MediaType).IsDistributable()
}

// checkLayers rejects an image with a layer that no server has, because it could not be pulled. An index may
// list missing images. This server fetches each layer, because it can protect only its own files.
func (r *Registry) checkLayers(ctx context.Context, name string, image manifest) error {
	for _, part := range image.references().blobs() {
		if !isStored(part) {
			continue
		}
		if err := part.Digest.Validate(); err != nil {
			return newError(http.StatusBadRequest, "MANIFEST_INVALID", "digest %q: %v", part.Digest, err)
		}
		known, err := r.blobs.fetched(ctx, name, part.Digest)
		if err != nil {
			return err
		}
		if !known {
			return newError(http.StatusNotFound, "MANIFEST_BLOB_UNKNOWN", "the manifest refers to blob %s, which was not uploaded", part.Digest)
		}
	}
	return nil
}

// fetched reports whether this server has a blob, after it has asked the others.
func (b *blobs) fetched(ctx context.Context, name string, d digest.Digest) (bool, error) {
	err := b.ensure(ctx, name, d)
	if errors.Is(err, errNotFound) {
		return false, nil
	}
	return err == nil, err
}

// serveContent serves GET and HEAD, including range and conditional requests.
func serveContent(w http.ResponseWriter, req *http.Request, d digest.Digest, content io.ReadSeeker) {
	w.Header().Set("Docker-Content-Digest", d.String())
	w.Header().Set("Etag", `"`+d.String()+`"`)
	http.ServeContent(w, req, "", time.Time{}, content)
}

// serveBlobDelete removes a blob from all servers, unless an image needs it.
func (r *Registry) serveBlobDelete(w http.ResponseWriter, req *http.Request, to target) error {
	d, err := parseDigest(to.reference)
	if err != nil {
		return err
	}
	if !isTrusted(req) {
		return r.releaseBlob(w, req, to.name, d)
	}
	user, err := r.manifests.using(d)
	if err != nil {
		return err
	}
	if user != "" {
		return newError(http.StatusConflict, "DENIED", "manifest %s refers to this blob: delete the manifest first", user)
	}
	here := r.store.remove(blobsDir, d)
	if here != nil && !errors.Is(here, errNotFound) {
		return here
	}
	elsewhere := errNotFound
	if peersAllowed(req.Context()) {
		elsewhere = r.blobs.peers.remove(req.Context(), "/v2/"+to.name+"/blobs/"+d.String())
	}
	if here != nil && elsewhere != nil {
		return elsewhere
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// releaseBlob leaves the deletion to the sweep, because another repository's push or an upgrade may need the blob.
func (r *Registry) releaseBlob(w http.ResponseWriter, req *http.Request, name string, d digest.Digest) error {
	view, err := r.names.read(req.Context())
	switch {
	case err != nil:
		return err
	case r.standings(req.Context(), view, name, d)[d] == available:
		return newError(http.StatusConflict, "DENIED", "an image refers to this blob: delete the image first")
	}
	r.leases.release(name, d)
	r.collectSoon()
	w.WriteHeader(http.StatusAccepted)
	return nil
}
