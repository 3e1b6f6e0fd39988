// Package alerting_test compares the alerts of a simulated cluster with what really failed. It knows the requests, the
// endpoints and the runs, and receives messages as a user's webhook does. It reads the status only to compare it
// with the alerts.
package alerting_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/testing/randtest"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/apiserver"
)

// cluster has one server and two nodes. It stands in for the applications and the ingress proxies.
type cluster struct {
	*sim.Cluster
	t        *testing.T
	alerts   alertsv1.AlertServiceClient
	receiver receiver
	// types has the API's type of each kind.
	types map[string]string
	// namespaces has the namespaces that apply has used.
	namespaces map[string]bool
	// proxies has the ingress proxy of each node.
	proxies map[string]*proxy
	// apps has an *app for each workload's name, which is unique in the cluster.
	apps sync.Map
	// traps has a *trap for the UID of each pod that may sleep.
	traps sync.Map

	mu sync.Mutex
	// endpoints has the number of ready endpoints by the names of the Service and the EndpointSlice.
	endpoints map[string]map[string]int
}

func simulate(t *testing.T, scenario func(*cluster)) {
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{
			t: t, types: map[string]string{}, namespaces: map[string]bool{},
			proxies: map[string]*proxy{}, endpoints: map[string]map[string]int{},
		}
		c.Cluster = sim.NewPrepared(t, 1, 2, c.prepare)
		c.alerts = alertsv1.NewAlertServiceClient(c.Client.Conn())
		_, err := clusterv1.NewClusterServiceClient(c.Client.Conn()).RaiseFeatureLevel(t.Context(), &clusterv1.RaiseFeatureLevelRequest{})
		c.check(err)
		kinds, err := c.Client.Kinds(t.Context())
		c.check(err)
		for _, kind := range kinds {
			c.types[kind.GroupVersionKind.String()] = kind.Type
		}
		c.serveReceiver()

		var background sync.WaitGroup
		defer background.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		slices := informer.New[*discoveryv1.EndpointSlice](c.Client, informer.Options{})
		slices.OnChange(c.countEndpoints)
		background.Go(func() { _ = slices.Run(ctx) }) // It ends only with ctx.
		defer c.deleteNamespaces()
		scenario(c)
	})
}

// deleteNamespaces ends the workloads, and with the last route the proxies, so that the agents unmount the pods' volumes.
func (c *cluster) deleteNamespaces() {
	for namespace := range c.namespaces {
		c.check(sdk.Delete[*corev1.Namespace](c.t.Context(), c.Client, "", namespace, sdk.DeleteOptions{}))
	}
	c.Eventually(5*time.Minute, func(ctx context.Context) error {
		time.Sleep(5 * time.Second)
		pods, err := sdk.List[*corev1.Pod](ctx, c.Client, sdk.ListOptions{})
		if err == nil && len(pods.Items) > 0 {
			return fmt.Errorf("%d pods are left", len(pods.Items))
		}
		return err
	})
}

func (c *cluster) prepare(simulated *sim.Cluster) {
	simulated.KeepWorkloads = true
	server := simulated.Servers[0]
	server.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	server.Configure = func(config *apiserver.Config) { config.MetricsHistoryMiB = 64 }
	for _, n := range simulated.Nodes {
		dir := sim.DataDir(c.t)
		c.proxies[n.Name] = newProxy()
		n.Configure = func(config *agent.Config) {
			config.DataDir = dir
			config.MaxPods = 250
			config.MetricsHistoryBytes = 64 << 20
			config.Runtime = appRuntime{n.Runtime, c}
			config.NewTrap = c.newTrap
			config.Dialer = c.proxies[n.Name].intercept(config.Dialer)
		}
	}
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// apply applies manifests, each of which is one YAML document. NAMESPACE in them stands for the namespace.
func (c *cluster) apply(namespace string, manifests ...string) {
	c.t.Helper()
	c.namespaces[namespace] = true
	for _, text := range manifests {
		object := &unstructured.Unstructured{}
		c.check(yaml.Unmarshal([]byte(strings.ReplaceAll(text, "NAMESPACE", namespace)), object))
		_, err := c.Client.Transact(c.t.Context(), sdk.ApplyTypeOp(c.types[object.GroupVersionKind().String()], "test", object.Object))
		c.check(err)
	}
}

func (c *cluster) countEndpoints(old, slice *discoveryv1.EndpointSlice) {
	ready := 0
	if slice == nil {
		slice = old
	} else {
		ready = len(sim.ReadyIn(slice))
	}
	service := slice.Labels[discoveryv1.LabelServiceName]
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.endpoints[service] == nil {
		c.endpoints[service] = map[string]int{}
	}
	c.endpoints[service][slice.Name] = ready
}

func (c *cluster) hasEndpoint(service string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ready := range c.endpoints[service] {
		if ready > 0 {
			return true
		}
	}
	return false
}
