package release

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
)

// repository stores binaries as blobs without an image. Write access to it does not matter, because the
// signed order contains the digest.
const repository = "muster.invalid/upgrade"

// Push uploads the binary to a server.
func (p *Program) Push(ctx context.Context, server image.Target) error {
	return server.PushBlob(ctx, repository, p.SHA256, io.NewSectionReader(p.file, 0, p.Size))
}

// Remove deletes a binary from all servers that the given server can reach.
func Remove(ctx context.Context, server image.Target, b order.Binary) error {
	return server.RemoveBlob(ctx, repository, b.SHA256)
}

// Pull tries each server (host:port) until store succeeds in reading the binary. store must verify the digest.
func Pull(ctx context.Context, transport http.RoundTripper, servers []string, b order.Binary, store func(io.Reader) error) error {
	var failures []error
	for _, server := range servers {
		content, err := get(ctx, transport, "https://"+server+"/v2/"+repository+"/blobs/sha256:"+b.SHA256)
		if err == nil {
			err = store(io.LimitReader(content, b.Size))
			_ = content.Close()
		}
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return fmt.Errorf("download the binary from %d servers: %w", len(servers), errors.Join(failures...))
}
