package departure

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/text/printable"
)

// maxResponse limits the registry's error, in bytes.
const maxResponse = 64 << 10

// CopyImages returns when every running server has all images of the built-in registry.
func CopyImages(ctx context.Context, access kubeconfig.Access) error {
	access.GRPC = nil // The list may have servers that are leaving, or those of a cluster before its restore.
	client, err := access.HTTPClient(ctx)
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, access.Server+"/v2/_replicate", nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("copy the images: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNoContent {
		return nil
	}
	var body struct {
		Errors []struct {
			Message string `json:"message"`
		} `json:"errors"`
	}
	if json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&body) != nil || len(body.Errors) == 0 {
		return fmt.Errorf("copy the images: HTTP status %d", response.StatusCode)
	}
	return fmt.Errorf("copy the images: %s", printable.Escape(body.Errors[0].Message))
}
