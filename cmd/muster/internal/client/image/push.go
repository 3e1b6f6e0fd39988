package image

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Target is a server that images are pushed to.
type Target struct {
	Name   string
	Client *http.Client
	// URL is the server's Kubernetes API address, https://host:port.
	URL string
	// sent, unless nil, counts the bytes of blobs that were sent or that the server already had.
	sent func(bytes int64)
}

// push uploads an image to one server's registry, skipping the layers that the server has.
func (t Target) push(ctx context.Context, image Image) error {
	repo, tag := repository(image.Tag), image.Tag.TagStr()
	if image.Index == nil {
		return t.image(ctx, repo, tag, image.Variants[0])
	}
	for _, variant := range image.Variants {
		digest, err := variant.Digest()
		if err != nil {
			return err
		}
		if err := t.image(ctx, repo, digest.String(), variant); err != nil {
			return err
		}
	}
	return t.manifest(ctx, repo, tag, image.Index.Content, image.Index.MediaType)
}

// image pushes an image's content, and its manifest by a tag or its digest.
func (t Target) image(ctx context.Context, repo, reference string, image v1.Image) error {
	// The manifest is cached, whereas a layer would compress itself again to compute its digest.
	manifest, err := image.Manifest()
	if err != nil {
		return err
	}
	layers, err := image.Layers()
	if err != nil {
		return err
	}
	for i, layer := range manifest.Layers {
		err := t.blob(ctx, repo, layer.Digest, layer.Size, layers[i].Compressed)
		// Nodes download a layer that is not distributable from the manifest's URLs.
		if err != nil && (!errors.Is(err, os.ErrNotExist) || layer.MediaType.IsDistributable()) {
			return err
		}
	}
	config, err := image.RawConfigFile()
	if err != nil {
		return err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(config)), nil }
	if err := t.blob(ctx, repo, manifest.Config.Digest, int64(len(config)), open); err != nil {
		return err
	}
	content, err := image.RawManifest()
	if err != nil {
		return err
	}
	mediaType, err := image.MediaType()
	if err != nil {
		return err
	}
	return t.manifest(ctx, repo, reference, content, mediaType)
}

func (t Target) blob(ctx context.Context, repo string, digest v1.Hash, size int64, open func() (io.ReadCloser, error)) error {
	// Require a local copy on this server, because the other servers may fail.
	response, err := t.do(ctx, http.MethodHead, "/v2/"+repo+"/blobs/"+digest.String(), nil, 0, map[string]string{"Muster-Local": "1"})
	if err != nil {
		return err
	}
	sent := t.sent
	if sent == nil {
		sent = func(int64) {}
	}
	if response.status == http.StatusOK {
		sent(size)
		return nil
	}
	content, err := open()
	if err != nil {
		return err
	}
	defer content.Close()
	response, err = t.do(ctx, http.MethodPost, "/v2/"+repo+"/blobs/uploads/?digest="+digest.String(), countingReader{content, sent}, size,
		map[string]string{"Content-Type": "application/octet-stream"})
	if err != nil {
		return err
	}
	return response.expect(http.StatusCreated)
}

func (t Target) manifest(ctx context.Context, repo, reference string, content []byte, mediaType types.MediaType) error {
	response, err := t.do(ctx, http.MethodPut, "/v2/"+repo+"/manifests/"+reference, bytes.NewReader(content), int64(len(content)),
		map[string]string{"Content-Type": string(mediaType), "Muster-Local": "1"}) // The client pushes to the other servers itself.
	if err != nil {
		return err
	}
	return response.expect(http.StatusCreated)
}
