package inventory

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

const (
	// diskTimeout limits the queries of all nodes together.
	diskTimeout     = 4 * time.Second
	parallelQueries = 32
	maxSummaryBytes = 16 << 20
)

// AddFreeDisk queries the nodes for their free disk space, and skips those that do not respond.
func AddFreeDisk(ctx context.Context, access kubeconfig.Access, machines []Machine) {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	client, err := access.HTTPClient(ctx)
	if err != nil {
		return
	}
	defer client.CloseIdleConnections()
	var queries errgroup.Group
	queries.SetLimit(parallelQueries)
	for i, m := range machines {
		if m.node == "" {
			continue
		}
		queries.Go(func() error {
			machines[i].FreeDiskBytes = freeDisk(ctx, client, access.Server+"/api/v1/nodes/"+url.PathEscape(m.node)+"/proxy/stats/summary")
			return nil
		})
	}
	_ = queries.Wait() // No query returns an error.
}

func freeDisk(ctx context.Context, client *http.Client, summaryURL string) *int64 {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, summaryURL, nil)
	if err != nil {
		return nil
	}
	response, err := client.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var summary struct {
		Node struct {
			FS struct{ AvailableBytes *int64 }
		}
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxSummaryBytes)).Decode(&summary); err != nil {
		return nil
	}
	return summary.Node.FS.AvailableBytes
}
