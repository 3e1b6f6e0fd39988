package verdict

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

const (
	countTimeout = 3 * time.Second
	queryTimeout = 5 * time.Second
	// maxBody limits a response, in bytes.
	maxBody = 256 << 10
)

// Cluster is where a Measurer reads.
type Cluster struct {
	// API calls the REST port of the API servers, whose addresses Servers returns.
	API     http.RoundTripper
	Servers func() []string
	// Pods returns the pods of a namespace.
	Pods func(namespace string) []*corev1.Pod

	// failures selects the server: the next request after a failure goes to another one.
	failures atomic.Uint32
}

// ClusterOf returns the Cluster of the controller manager. Call it before the caches run.
func ClusterOf(caches *controller.Caches, api http.RoundTripper) *Cluster {
	return &Cluster{API: api, Servers: lookup.APIServers(caches), Pods: lookup.Namespaces[*corev1.Pod](caches).In}
}

// proxies returns the ingress proxies that receive requests. Those of a lost node are not ready.
func (c *Cluster) proxies() []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(c.Pods(ingressconfig.Namespace)), func(pod *corev1.Pod) bool {
		return pod.Labels[ingressconfig.ProxyLabel] != ingressconfig.ProxyName || !podstate.Ready(pod)
	})
}

// counts reads one proxy through the API server's pod proxy.
func (c *Cluster) counts(ctx context.Context, proxy, namespace, trial string) (counts rollout.Counts, err error) {
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s:%d/proxy%s",
		ingressconfig.Namespace, proxy, ingressconfig.StatusPort, rollout.CountsPath)
	err = c.get(ctx, countTimeout, path, url.Values{"namespace": {namespace}, "trial": {trial}}, &counts)
	return counts, err
}

// query returns a description of the first series of the result, or "". The namespace is in the path and not a
// parameter, so that a server that cannot restrict the query rejects it.
func (c *Cluster) query(ctx context.Context, namespace, query string) (string, error) {
	var response struct {
		Data struct {
			ResultType string
			Result     json.RawMessage
		}
	}
	path := "/prometheus/namespaces/" + namespace + "/api/v1/query"
	err := c.get(ctx, queryTimeout, path, url.Values{"query": {query}, "limit": {"1"}}, &response)
	if errors.Is(err, context.DeadlineExceeded) {
		return "", fmt.Errorf("no result within the limit of %s: select fewer series or a shorter range", queryTimeout)
	}
	if err != nil {
		return "", err
	}
	if response.Data.ResultType != "vector" {
		return "", errors.New("the result is not an instant vector: compare a series with a limit, as in an alerting rule")
	}
	var vector model.Vector
	if err := bounded.UnmarshalJSON(response.Data.Result, &vector); err != nil || len(vector) == 0 {
		return "", err
	}
	return printable(fmt.Sprintf("%.4g for %s", float64(vector[0].Value), vector[0].Metric)), nil
}

func (c *Cluster) get(ctx context.Context, timeout time.Duration, path string, parameters url.Values, into any) error {
	servers := c.Servers()
	if c.API == nil || len(servers) == 0 {
		return errors.New("no API server is known")
	}
	failures := c.failures.Load()
	server := servers[failures%uint32(len(servers))]
	at := url.URL{Scheme: "https", Host: server, Path: path, RawQuery: parameters.Encode()}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return err
	}
	response, err := c.API.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusOK {
		c.failures.CompareAndSwap(failures, failures+1) // Concurrent failures must not lead back to the same server.
	}
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body := json.NewDecoder(io.LimitReader(response.Body, maxBody)) //nolint:forbidigo // The API server wrote the response.
	if response.StatusCode == http.StatusOK {
		return body.Decode(into)
	}
	var problem struct{ Message, Error string } // of Kubernetes and of Prometheus
	_ = body.Decode(&problem)
	return errors.New(cmp.Or(problem.Message, problem.Error, response.Status))
}
