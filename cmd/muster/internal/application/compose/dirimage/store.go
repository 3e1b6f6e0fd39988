package dirimage

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/model/filesimage"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/sdk"
)

// The metadata and keys of a receipt.
const (
	labelProject     = metakey.ComposeFilesOf
	annotationUnused = metakey.ComposeUnusedSince

	keyName      = "name"
	keyTree      = "tree"
	keySalt      = "salt"
	keyReference = "reference"
	keyBlobs     = "blobs"
	keyBytes     = "bytes"
)

// receipt is the Secret that records an image. The registry cannot list images without tags, so a receipt is written
// before the upload and deleted after the image. The servers keep an image while it has a receipt.
type receipt struct{ *corev1.Secret }

func (r receipt) get(key string) string { return string(r.Data[key]) }

func (r receipt) image() (repository, digest string) {
	repository, digest, _ = strings.Cut(r.get(keyReference), "@")
	return repository, digest
}

// Registry is implemented by image.Servers.
type Registry interface {
	CheckPush(ctx context.Context, repository string) error
	Has(ctx context.Context, repository, digest string) (bool, error)
	Push(ctx context.Context, packed image.Untagged, title string, progress *image.Progress) error
	Remove(ctx context.Context, repository, digest string, blobs []string) error
}

// Store has the images of one project.
type Store struct {
	API *sdk.Client
	// Project is a label value.
	Namespace, Project string
	// Secrets are those of the namespace.
	Secrets []*corev1.Secret
	// Connect is called only if the registry is needed.
	Connect func() (Registry, error)
}

func (s *Store) receipts() (receipts []receipt) {
	for _, secret := range s.Secrets {
		if secret.Labels[labelProject] == s.Project {
			receipts = append(receipts, receipt{secret})
		}
	}
	return receipts
}

// Names returns the names of the directories that have an image.
func (s *Store) Names() (names []string) {
	for _, r := range s.receipts() {
		names = append(names, r.get(keyName))
	}
	return names
}

// receiptsOf omits the receipts that were restored from another namespace, whose project may remove those images.
func (s *Store) receiptsOf(name string, tree *Tree) (receipts []receipt) {
	for _, r := range s.receipts() {
		repository, _ := r.image()
		if repository == filesimage.Repository(s.Namespace, name) && r.get(keyTree) == tree.Digest {
			receipts = append(receipts, r)
		}
	}
	return receipts
}

// Find returns the reference of a tree's image, or "" if the tree must be uploaded. It returns image.ErrDenied if the
// user may not do that.
func (s *Store) Find(ctx context.Context, name string, tree *Tree) (string, error) {
	registry, err := s.Connect()
	if err != nil {
		return "", err
	}
	for _, r := range s.receiptsOf(name, tree) {
		repository, digest := r.image()
		found, err := registry.Has(ctx, repository, digest)
		if errors.Is(err, image.ErrDenied) { // Another user has uploaded the same files.
			return r.get(keyReference), nil
		}
		if err != nil || found {
			return r.get(keyReference), err
		}
	}
	return "", registry.CheckPush(ctx, filesimage.Repository(s.Namespace, name))
}

// Upload pushes a tree, and returns its reference. If the registry has lost the image of untouched files, or an upload
// was interrupted, the reference stays the same.
func (s *Store) Upload(ctx context.Context, name, title string, tree *Tree, progress io.Writer) (string, error) {
	registry, err := s.Connect()
	if err != nil {
		return "", err
	}
	salt := rand.Text()
	recorded := map[string]bool{}
	for _, r := range s.receiptsOf(name, tree) {
		salt = r.get(keySalt)
		recorded[r.get(keyReference)] = true
	}
	packed, err := tree.pack(ctx, filesimage.Repository(s.Namespace, name), salt)
	if err != nil {
		return "", err
	}
	r := s.newReceipt(name, salt, tree, packed)
	if !recorded[r.get(keyReference)] {
		if _, err := sdk.Create(ctx, s.API, r.Secret); err != nil {
			return "", err
		}
		s.Secrets = append(s.Secrets, r.Secret) // Another mount of the same files must get the same image.
	}
	return r.get(keyReference), registry.Push(ctx, packed, title, &image.Progress{Out: progress})
}

func (s *Store) newReceipt(name, salt string, tree *Tree, packed image.Untagged) receipt {
	var blobs []string
	for _, blob := range packed.Blobs {
		blobs = append(blobs, blob.Digest.String())
	}
	return receipt{&corev1.Secret{
		Namespace:    s.Namespace,
		GenerateName: name + "-image-",
		Labels:       map[string]string{labelProject: s.Project},
		Data: map[string][]byte{
			keyName:      []byte(name),
			keyTree:      []byte(tree.Digest),
			keySalt:      []byte(salt),
			keyReference: []byte(packed.Repository + "@" + packed.Digest),
			keyBlobs:     []byte(strings.Join(blobs, " ")),
			keyBytes:     strconv.AppendInt(nil, tree.Bytes, 10),
		},
	}}
}
