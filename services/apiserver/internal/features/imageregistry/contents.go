package imageregistry

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/model/buildimage"
	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Files are stored by digest, but a digest is no secret: pods and events show it. This file decides which of the stored
// files a repository has.

// leaseHeader asks another server whether a blob was uploaded there for the repository.
const leaseHeader = "Muster-Leased"

// standing says which images have a file, as one repository sees them.
type standing int

const (
	// unlisted files belong to no image.
	unlisted standing = iota
	// foreign files belong only to the private images of other namespaces.
	foreign
	// available files belong to a shared image, or to an image of the repository's own namespace.
	available
)

// listed yields the repository and the digest of each image.
func listed(view state.View) iter.Seq2[string, digest.Digest] {
	return func(yield func(string, digest.Digest) bool) {
		for entry := range view.List(manifestsTable, "") {
			name, d, _ := strings.CutLast(entry.Key.Name, "@")
			if !yield(name, digest.Digest(d)) {
				return
			}
		}
	}
}

func isListed(view state.View, name string, d digest.Digest) bool {
	_, ok := view.Get(state.Key{Resource: manifestsTable, Name: imageKey(name, d)})
	return ok
}

// sharesWith reports whether the files of one repository are available in another.
func sharesWith(holder, name string) bool {
	holderOwner, private := buildimage.Owner(holder)
	owner, _ := buildimage.Owner(name)
	return !private || holderOwner == owner
}

// standings looks files up. It reads the repository's own images first, because they usually have the files.
func (r *Registry) standings(ctx context.Context, view state.View, name string, files ...digest.Digest) map[digest.Digest]standing {
	found := map[digest.Digest]standing{}
	wanted := map[digest.Digest]bool{}
	for _, d := range files {
		wanted[d] = true
	}
	// add records the files of an image, and reports whether all files are now available.
	add := func(image manifest, s standing) bool {
		inImage := map[digest.Digest]bool{}
		r.markLive(inImage, image)
		for d := range inImage {
			if wanted[d] {
				found[d] = s
			}
			if s == available {
				delete(wanted, d)
			}
		}
		return len(wanted) == 0
	}
	for d := range withPrefix(view, manifestsTable, name+"@") {
		image, err := r.manifests.get(ctx, target{name, d})
		if err == nil && add(image, available) {
			return found
		}
	}
	for holder, d := range listed(view) {
		image, _ := r.manifests.read(d) // Of an image that this server lacks, only the digest is known.
		image.digest = d
		s := foreign
		if sharesWith(holder, name) {
			s = available
		}
		if add(image, s) {
			break
		}
	}
	return found
}

// hasUnlisted reports whether a repository has files that no image of the state lists: the binaries of upgrades, and the
// manifests of a repository in unlistedTable.
func hasUnlisted(view state.View, name, kind string) bool {
	if name == upgradesRepository {
		return kind == blobsDir
	}
	_, ok := view.Get(state.Key{Resource: unlistedTable, Name: name})
	return ok
}

// checkHas returns errNotFound unless a repository has a stored file. Servers get every file, and administrators every blob.
// An administrator's client must not find a manifest that nodes could not pull, because it would skip the push.
func (r *Registry) checkHas(req *http.Request, name, kind string, d digest.Digest) error {
	user, _ := access.UserFrom(req.Context())
	switch {
	case req.Header.Get(leaseHeader) != "" && !r.leases.holds(name, d):
		return errNotFound
	case user.Role() == accessv1.Role_ROLE_SERVER, isTrusted(req) && kind == blobsDir:
		return nil
	}
	has := func(view state.View) bool {
		if kind == manifestsDir && isListed(view, name, d) {
			return true
		}
		s := r.standings(req.Context(), view, name, d)[d]
		return s == available || (s == unlisted && hasUnlisted(view, name, kind))
	}
	if kind == blobsDir && r.isUploaded(req, name, d) {
		return nil
	}
	return r.names.require(req.Context(), has)
}

// isUploaded reports whether a client has uploaded a blob for a push to a repository. Behind a load balancer, it may have
// used another server.
func (r *Registry) isUploaded(req *http.Request, name string, d digest.Digest) bool {
	if !mayPush(req) {
		return false
	}
	return r.leases.holds(name, d) || (peersAllowed(req.Context()) && r.blobs.peers.leased(req.Context(), name, d))
}

// checkReferences rejects a manifest that would add a file to a repository, although the client has not uploaded it.
func (r *Registry) checkReferences(req *http.Request, name string, put manifest) error {
	if isTrusted(req) {
		return nil
	}
	view, err := r.names.read(req.Context())
	if err != nil {
		return err
	}
	refs := put.references()
	required := map[digest.Digest]bool{}
	for _, d := range refs.storedBlobs() {
		required[d] = true
	}
	files := slices.Concat(put.files()[1:], refs.parts())
	found := r.standings(req.Context(), view, name, files...)
	for _, d := range files {
		// An index may list missing images, and a layer may be external.
		isAbsent := !required[d] && found[d] == unlisted && !r.isOnDisk(d)
		if found[d] != available && !isAbsent && !r.isUploaded(req, name, d) {
			return newError(http.StatusNotFound, "MANIFEST_BLOB_UNKNOWN", "the manifest refers to %s, which was not uploaded to %s", d, name)
		}
	}
	return nil
}

func (r *Registry) isOnDisk(d digest.Digest) bool {
	return d.Validate() == nil && slices.ContainsFunc([]string{blobsDir, manifestsDir}, func(kind string) bool {
		here, err := r.store.has(kind, d)
		return here || err != nil
	})
}
