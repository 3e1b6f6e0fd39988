package kubeconfig

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
)

// AnyServer is a name in every server's certificate.
const AnyServer = "kubernetes"

const (
	// headStart is how long only kubectl's server is probed.
	headStart = 500 * time.Millisecond
	// probeTimeout limits the search for a ready server.
	probeTimeout = 3 * time.Second
)

// withReadyServer returns a config that connects to another server if the server at config.Host is not ready. The choice
// precedes the first request, because a request such as exec cannot be repeated. If no server is ready, config stays as
// it is, and its requests report the error.
func (a Access) withReadyServer(ctx context.Context, config *rest.Config) *rest.Config {
	others := a.otherServers(config)
	if len(others) == 0 {
		return config
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	results := make(chan *rest.Config, len(others)+1)
	probes.Go(func() { results <- ifReady(ctx, config) })
	pending := len(others)
	select {
	case ready := <-results:
		if ready != nil {
			return ready
		}
	case <-time.After(headStart):
		pending++
	}
	for _, other := range others {
		probes.Go(func() { results <- ifReady(ctx, other) })
	}
	for range pending {
		ready := <-results
		if ready != nil {
			return ready
		}
	}
	return config
}

// otherServers returns a copy of config for each of the other servers. The copies keep Host, from which callers build
// their URLs.
func (a Access) otherServers(config *rest.Config) (others []*rest.Config) {
	server, err := url.Parse(config.Host)
	if err != nil || len(a.GRPC) < 2 {
		return nil
	}
	own := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "443"))
	dial := config.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	seen := []string{own}
	for _, grpc := range a.GRPC {
		substitute := memberaddr.REST(grpc)
		if slices.Contains(seen, substitute) {
			continue
		}
		seen = append(seen, substitute)
		other := rest.CopyConfig(config)
		other.ServerName = AnyServer
		other.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == own {
				address = substitute
			}
			return dial(ctx, network, address)
		}
		others = append(others, other)
	}
	return others
}

// ifReady returns config if its server is ready, and nil otherwise.
func ifReady(ctx context.Context, config *rest.Config) *rest.Config {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil
	}
	defer utilnet.CloseIdleConnectionsFor(client.Transport)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(config.Host, "/")+"/readyz", nil)
	if err != nil {
		return nil
	}
	request.Close = true
	response, err := client.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusInternalServerError { // A denial would be the same on every server.
		return nil
	}
	return config
}
