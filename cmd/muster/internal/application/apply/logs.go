package apply

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

const (
	tailLines    = "5"
	maxTailBytes = 4096
	tailTimeout  = 3 * time.Second
)

// TailLogs returns a function that fetches the last log lines of a container's current or previous run. The
// function returns nil on any error.
func TailLogs(access kubeconfig.Access) func(ctx context.Context, namespace, pod, container string, previous bool) []string {
	return func(ctx context.Context, namespace, pod, container string, previous bool) []string {
		ctx, cancel := context.WithTimeout(ctx, tailTimeout)
		defer cancel()
		client, err := access.HTTPClient(ctx)
		if err != nil {
			return nil
		}
		defer client.CloseIdleConnections()
		query := url.Values{"container": {container}, "tailLines": {tailLines}, "previous": {fmt.Sprint(previous)}}
		at := fmt.Sprintf("%s/api/v1/namespaces/%s/pods/%s/log?%s", strings.TrimSuffix(access.Server, "/"), url.PathEscape(namespace), url.PathEscape(pod), query.Encode())
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
		if err != nil {
			return nil
		}
		resp, err := client.Do(req)
		if err != nil {
			return nil
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(io.LimitReader(resp.Body, maxTailBytes))
		if err != nil || resp.StatusCode != http.StatusOK || len(text) == 0 {
			return nil
		}
		return strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	}
}
