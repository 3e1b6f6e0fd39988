package image

import (
	"context"
	"io"
	"net/http"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// PushBlob uploads content with the given SHA-256 (hex) to one server's registry, unless it is already there.
func (t Target) PushBlob(ctx context.Context, repo, sha256 string, content *io.SectionReader) error {
	return t.blob(ctx, repo, v1.Hash{Algorithm: "sha256", Hex: sha256}, content.Size(),
		func() (io.ReadCloser, error) { return io.NopCloser(content), nil })
}

// RemoveBlob deletes a blob from all servers.
func (t Target) RemoveBlob(ctx context.Context, repo, sha256 string) error {
	response, err := t.do(ctx, http.MethodDelete, "/v2/"+repo+"/blobs/sha256:"+sha256, nil, 0, nil)
	if err != nil || response.status == http.StatusNotFound {
		return err
	}
	return response.expect(http.StatusAccepted)
}
