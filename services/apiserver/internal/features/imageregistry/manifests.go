package imageregistry

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"
)

// manifests are stored by digest, like blobs. The replicated state records which repositories contain them.
type manifests struct {
	store store
	names names
	peers *peers
}

func unknownManifest(to target) error {
	return newError(http.StatusNotFound, "MANIFEST_UNKNOWN", "no image %s %s was loaded into the cluster", to.name, to.reference)
}

// resolve returns the digest that a tag or a digest stands for.
func (m *manifests) resolve(ctx context.Context, to target) (digest.Digest, error) {
	if to.byDigest() {
		return parseDigest(to.reference)
	}
	return m.names.digest(ctx, to.name, to.reference)
}

// get returns a manifest, from another server if need be.
func (m *manifests) get(ctx context.Context, to target) (manifest, error) {
	d, err := m.resolve(ctx, to)
	if err != nil {
		return manifest{}, err
	}
	found, err := m.read(d)
	if !errors.Is(err, fs.ErrNotExist) {
		return found, err
	}
	if !peersAllowed(ctx) {
		return manifest{}, errNotFound
	}
	if found, err = m.peers.manifest(ctx, to.name, d); err != nil {
		return manifest{}, err
	}
	return found, m.write(found)
}

func (r *Registry) serveManifest(w http.ResponseWriter, req *http.Request, to target) error {
	found, err := r.manifests.get(req.Context(), to)
	if err == nil && to.byDigest() {
		err = r.checkHas(req, to.name, manifestsDir, found.digest)
	}
	if err == nil && mayPush(req) {
		err = r.names.renew(req, to, found.digest)
	}
	if errors.Is(err, errNotFound) {
		return unknownManifest(to)
	}
	if err != nil {
		return err
	}
	if replicates(req) {
		r.leases.end(to.name, found.files()...)
	}
	w.Header().Set("Content-Type", found.mediaType)
	serveContent(w, req, found.digest, bytes.NewReader(found.content))
	return nil
}

func (r *Registry) serveManifestPut(w http.ResponseWriter, req *http.Request, to target) error {
	want, tag := digest.Digest(""), to.reference
	if to.byDigest() {
		d, err := parseDigest(to.reference)
		if err != nil {
			return err
		}
		want, tag = d, ""
	}
	content, err := io.ReadAll(io.LimitReader(req.Body, maxManifest+1))
	if err != nil {
		return newError(http.StatusBadRequest, "MANIFEST_INVALID", "%v", err)
	}
	mediaType, _, err := mime.ParseMediaType(req.Header.Get("Content-Type"))
	if err != nil {
		mediaType = "" // the manifest may contain it
	}
	put, err := newManifest(content, mediaType, want)
	if err != nil {
		return err
	}
	if err := r.checkReferences(req, to.name, put); err != nil {
		return err
	}
	if err := r.push(req.Context(), to.name, tag, put); err != nil {
		return err
	}
	if subject := put.references().Subject; subject != nil {
		w.Header().Set("OCI-Subject", subject.Digest.String())
	}
	return created(w, to.name, manifestsDir, put.digest)
}

// push stores a manifest whose blobs were uploaded, with a tag unless that is "".
func (r *Registry) push(ctx context.Context, name, tag string, put manifest) error {
	view, err := r.names.read(ctx)
	if err != nil {
		return err
	}
	files := put.files()
	defer r.leases.pin(files...)()
	if err := r.checkLayers(ctx, name, put); err != nil {
		return err
	}
	if err := r.manifests.write(put); err != nil {
		return err
	}
	err = r.names.add(ctx, view, name, tag, put)
	if errors.Is(err, errChanged) {
		return newError(http.StatusNotFound, "MANIFEST_BLOB_UNKNOWN", "an image of the index was removed meanwhile: push again")
	}
	if err != nil { // The transaction may still be applied.
		r.leases.grant(name, time.Now(), append(put.references().storedBlobs(), put.digest)...)
		return err
	}
	r.leases.end(name, files...)
	if peersAllowed(ctx) {
		r.enqueue(pushed{name, put})
	}
	return nil
}

// serveManifestDelete deletes a tag, or a manifest and all its tags in the repository. The file is deleted
// once no repository has the manifest.
func (r *Registry) serveManifestDelete(w http.ResponseWriter, req *http.Request, to target) error {
	if !to.byDigest() {
		if err := r.names.removeTag(req.Context(), to.name, to.reference); errors.Is(err, errNotFound) {
			return unknownManifest(to)
		} else if err != nil {
			return err
		}
		w.WriteHeader(http.StatusAccepted)
		return nil
	}
	d, err := parseDigest(to.reference)
	if err != nil {
		return err
	}
	if !peersAllowed(req.Context()) { // The calling server has already updated the state.
		if err := r.store.remove(manifestsDir, d); err != nil {
			return err
		}
		w.WriteHeader(http.StatusAccepted)
		return nil
	}
	known, last, err := r.names.removeManifest(req.Context(), to.name, d)
	if err != nil {
		return err
	}
	if last && (known || isTrusted(req)) {
		here := r.store.remove(manifestsDir, d)
		elsewhere := r.blobs.peers.remove(req.Context(), "/v2/"+to.name+"/manifests/"+d.String())
		if here != nil && !errors.Is(here, errNotFound) {
			return here
		}
		known = known || here == nil || elsewhere == nil
	}
	if !known {
		return unknownManifest(to)
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}
