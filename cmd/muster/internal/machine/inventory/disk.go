package inventory

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
)

const (
	// diskTimeout limits the queries of all nodes together.
	diskTimeout     = 4 * time.Second
	parallelQueries = 32
	maxSummaryBytes = 16 << 20
)

// AddFreeDisk queries the nodes for their free disk space, and skips those that do not respond. server is the address
// of a server that has just responded, because kubectl's server may be down.
func AddFreeDisk(ctx context.Context, access kubeconfig.Access, server string, machines []Machine) {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	host, port, _ := net.SplitHostPort(server) // Without a server, the port is empty.
	if port == strconv.Itoa(memberaddr.GRPCPort) || port == strconv.Itoa(memberaddr.RESTPort) {
		access.Server, access.ServerName = "https://"+memberaddr.Join(host, memberaddr.RESTPort), endpoints.AnyServer
	}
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
