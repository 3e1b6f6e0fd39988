package imageregistry

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/references"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/unused"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// errHeld means that a backup is reading the files.
var errHeld = errors.New("a backup is reading the images, and the server frees the space afterwards")

// file is a blob or a manifest on this server.
type file struct {
	kind     string
	digest   digest.Digest
	size     int64
	modified time.Time
}

// files lists the blobs, and then the manifests.
func (s store) files() (files []file, err error) {
	for _, kind := range []string{blobsDir, manifestsDir} {
		err := filepath.WalkDir(filepath.Join(s.dir, kind), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			d := digest.NewDigestFromEncoded(digest.Algorithm(filepath.Base(filepath.Dir(path))), entry.Name())
			if info, err := entry.Info(); err == nil && d.Validate() == nil { // Otherwise it was just deleted, or is foreign.
				files = append(files, file{kind, d, info.Size(), info.ModTime()})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// swept is the result of a sweep, in bytes.
type swept struct {
	Server string `json:"server"`
	Freed  int64  `json:"freed"`
	// Size is what remains. It includes Pending, which belongs to unfinished pushes.
	Size    int64  `json:"size"`
	Pending int64  `json:"pending,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Hold keeps all files until release is called, for a backup of the directory.
func (r *Registry) Hold() (release func()) {
	r.sweeping.Lock()
	defer r.sweeping.Unlock()
	r.holds.Add(1)
	return func() {
		r.holds.Add(-1)
		r.collectSoon()
	}
}

// sweep deletes this server's files that no image needs. A dry run assumes that the given images were removed.
func (r *Registry) sweep(ctx context.Context, o options, removed []unused.Image) (result swept, err error) {
	r.sweeping.Lock()
	defer r.sweeping.Unlock()
	defer r.leases.beginSweep()()
	result.Server = r.config.Name
	files, err := r.store.files()
	if err != nil || len(files) == 0 {
		return result, err
	}
	dead, err := r.deadFiles(ctx, files, removed)
	for _, f := range files {
		result.Size += f.size
	}
	if err != nil {
		return result, err
	}
	if len(dead) > 0 && !o.dryRun && r.holds.Load() > 0 {
		return result, errHeld
	}
	for _, f := range dead {
		isFree, err := r.leases.ifFree(f.digest, o.lease(), func() error {
			if o.dryRun {
				return nil
			}
			return os.Remove(r.store.path(f.kind, f.digest)) // After a power cut, the next sweep repeats it.
		})
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return result, err
		case isFree:
			result.Freed += f.size
			result.Size -= f.size
		default:
			result.Pending += f.size
		}
	}
	return result, nil
}

// deadFiles returns the files that neither an image of the current state nor an object needs.
func (r *Registry) deadFiles(ctx context.Context, files []file, removed []unused.Image) ([]file, error) {
	view, err := r.names.read(ctx)
	if err != nil {
		return nil, err
	}
	isRemoved := map[digest.Digest]bool{}
	for _, image := range removed {
		isRemoved[image.Digest] = true
	}
	live := map[digest.Digest]bool{}
	for _, image := range imagesIn(view) {
		if isRemoved[image.Digest] {
			continue
		}
		found, err := r.manifests.find(ctx, image.Name, image.Digest)
		if err != nil {
			return nil, err
		}
		r.markLive(live, found)
	}
	isLive := func(f file) bool { return live[f.digest] }
	dead := slices.DeleteFunc(slices.Clone(files), isLive)
	if len(dead) > 0 {
		r.markNamed(live, view, dead)
	}
	return slices.DeleteFunc(dead, isLive), nil
}

// markNamed marks the files that an object names although the state has no such image: the binaries of an upgrade, and
// the manifests of a repository in unlistedTable.
func (r *Registry) markNamed(live map[digest.Digest]bool, view state.View, files []file) {
	wanted := references.Set{}
	for _, f := range files {
		wanted.Add(f.digest.String())
	}
	named := r.fileUsers.In(view, wanted)
	for _, f := range files {
		if !named.Has(f.digest.String()) {
			continue
		}
		if found, err := r.manifests.read(f.digest); err == nil {
			r.markLive(live, found)
		}
		live[f.digest] = true
	}
}

// markLive marks a manifest with its blobs, and those of its parts that are on this server.
func (r *Registry) markLive(live map[digest.Digest]bool, top manifest) {
	seen := map[digest.Digest]bool{}
	for queue := []manifest{top}; len(queue) > 0; queue = queue[1:] {
		for _, d := range queue[0].files() {
			live[d] = true
		}
		for _, part := range queue[0].references().parts() {
			if seen[part] {
				continue
			}
			seen[part] = true
			if found, err := r.manifests.read(part); err == nil {
				queue = append(queue, found)
			}
		}
	}
}

// find returns a manifest for a collection. It has no content if no server has the manifest, and is an error while an
// unreachable server may have it, because its layers are then unknown.
func (m *manifests) find(ctx context.Context, name string, d digest.Digest) (manifest, error) {
	found, err := m.read(d)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return found, err
	}
	if err == nil && d.Algorithm().FromBytes(found.content) == d {
		return found, nil
	}
	found, err = m.peers.manifest(ctx, name, d)
	if errors.Is(err, errUnreachable) {
		return found, fmt.Errorf("only an unreachable server may have the manifest of %s: start or remove that server: %w",
			imageKey(name, d), errUnavailable)
	}
	found.digest = d
	return found, nil
}

// resumeLeases leases the recent blobs that no manifest names, because a push may continue after this server's restart.
func (r *Registry) resumeLeases() error {
	files, err := r.store.files()
	if err != nil {
		return err
	}
	named := map[digest.Digest]bool{}
	for _, f := range slices.Backward(files) {
		age := time.Since(f.modified)
		if found, err := r.manifests.read(f.digest); err == nil {
			r.markLive(named, found)
		} else if !named[f.digest] && age < leaseDuration {
			r.leases.grant(anyRepository, time.Now().Add(-max(age, 0)), f.digest)
		}
	}
	return nil
}
