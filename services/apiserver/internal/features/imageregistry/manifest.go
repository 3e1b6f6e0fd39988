package imageregistry

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// maxManifest is the manifest size that the distribution specification asks registries to support.
const maxManifest = 4 << 20

// manifest is an image manifest or an index.
type manifest struct {
	digest    digest.Digest
	mediaType string
	content   []byte
}

// links holds the fields of a manifest that refer to other content or appear in a referrers list.
type links struct {
	SchemaVersion int                  `json:"schemaVersion"`
	MediaType     string               `json:"mediaType"`
	ArtifactType  string               `json:"artifactType"`
	Config        *ocispec.Descriptor  `json:"config"`
	Layers        []ocispec.Descriptor `json:"layers"`
	Manifests     []ocispec.Descriptor `json:"manifests"`
	Subject       *ocispec.Descriptor  `json:"subject"`
	Annotations   map[string]string    `json:"annotations"`
}

// blobs are the configuration and the layers.
func (r links) blobs() []ocispec.Descriptor {
	if r.Config == nil {
		return r.Layers
	}
	return append(r.Layers, *r.Config)
}

// storedBlobs returns the valid digests of the blobs that are in the registry.
func (r links) storedBlobs() (digests []digest.Digest) {
	for _, part := range r.blobs() {
		if isStored(part) && part.Digest.Validate() == nil {
			digests = append(digests, part.Digest)
		}
	}
	return digests
}

// parts returns the valid digests of the manifests that an index lists, without duplicates.
func (r links) parts() (digests []digest.Digest) {
	for _, part := range r.Manifests {
		if part.Digest.Validate() == nil {
			digests = append(digests, part.Digest)
		}
	}
	slices.Sort(digests)
	return slices.Compact(digests)
}

// files returns the digests of a manifest and of its blobs. A client may also upload a blob that is external or inline.
func (m manifest) files() []digest.Digest {
	digests := []digest.Digest{m.digest}
	for _, part := range m.references().blobs() {
		digests = append(digests, part.Digest)
	}
	return digests
}

// newManifest validates a manifest from a client or another server. want is its expected digest, or "".
func newManifest(content []byte, mediaType string, want digest.Digest) (manifest, error) {
	if len(content) > maxManifest {
		return manifest{}, newError(http.StatusRequestEntityTooLarge, "SIZE_INVALID", "the manifest exceeds the limit of %d bytes", maxManifest)
	}
	refs := links{}
	if err := bounded.UnmarshalJSON(content, &refs); err != nil || refs.SchemaVersion != 2 {
		return manifest{}, newError(http.StatusBadRequest, "MANIFEST_INVALID", "not a manifest of schema version 2")
	}
	mediaType = cmp.Or(refs.MediaType, mediaType)
	if t := types.MediaType(mediaType); !t.IsImage() && !t.IsIndex() {
		return manifest{}, newError(http.StatusBadRequest, "MANIFEST_INVALID", "media type %q is neither an image manifest nor an index", mediaType)
	}
	algorithm := digest.SHA256
	if want != "" {
		algorithm = want.Algorithm()
	}
	got := algorithm.FromBytes(content)
	if want != "" && got != want {
		return manifest{}, newError(http.StatusBadRequest, "DIGEST_INVALID", "the manifest has digest %s, not %s", got, want)
	}
	return manifest{digest: got, mediaType: mediaType, content: content}, nil
}

// references parses a validated manifest.
func (m manifest) references() (refs links) {
	_ = bounded.UnmarshalJSON(m.content, &refs)
	return refs
}

// descriptor returns the manifest's entry in a referrers list.
func (m manifest) descriptor() ocispec.Descriptor {
	refs := m.references()
	if refs.ArtifactType == "" && refs.Config != nil {
		refs.ArtifactType = refs.Config.MediaType
	}
	return ocispec.Descriptor{
		MediaType: m.mediaType, Digest: m.digest, Size: int64(len(m.content)),
		ArtifactType: refs.ArtifactType, Annotations: refs.Annotations,
	}
}

// read returns a manifest from the local disk.
func (m *manifests) read(d digest.Digest) (manifest, error) {
	stored, err := os.ReadFile(m.store.path(manifestsDir, d))
	if err != nil {
		return manifest{}, err
	}
	// The first line is the media type, and the rest is the manifest as pushed.
	mediaType, content, _ := bytes.Cut(stored, []byte("\n"))
	return manifest{digest: d, mediaType: string(mediaType), content: content}, nil
}

func (m *manifests) write(put manifest) error {
	if err := m.store.put(manifestsDir, put.digest, append([]byte(put.mediaType+"\n"), put.content...)); err != nil {
		return fmt.Errorf("write manifest %s: %w", put.digest, err)
	}
	return nil
}

// using returns a manifest on this server that refers to a blob, "" if none does.
func (m *manifests) using(blob digest.Digest) (user digest.Digest, err error) {
	root := filepath.Join(m.store.dir, manifestsDir)
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		d := digest.NewDigestFromEncoded(digest.Algorithm(filepath.Base(filepath.Dir(path))), entry.Name())
		found, err := m.read(d)
		if err != nil {
			return err
		}
		for _, part := range found.references().blobs() {
			if part.Digest == blob {
				user = d
				return fs.SkipAll
			}
		}
		return nil
	})
	return user, err
}
