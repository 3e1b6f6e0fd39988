package metricshistory_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/timeseries/summary"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// cluster is servers and nodes with real stores, connected by gRPC in memory. The user "admin" may read all
// series, and any other user those of the namespaces in the user's name, separated by "+".
type cluster struct {
	t       testing.TB
	replica *objectstest.Replica
	metrics *prometheus.Registry

	mu      sync.Mutex
	servers map[string]*member
	nodes   map[string]*member
	dialed  []string // nodes
}

type member struct {
	store    *timeseries.Store
	batch    *timeseries.Batch
	listener *bufconn.Listener
	silent   bool
	delay    time.Duration // of each streamed response
	history  *metricshistory.History
	api      http.Handler
}

func newCluster(t testing.TB, namespaces ...string) *cluster {
	c := &cluster{t: t, replica: objectstest.NewReplica(), metrics: prometheus.NewRegistry(), servers: map[string]*member{}, nodes: map[string]*member{}}
	for _, name := range append(namespaces, "kube-system") {
		c.namespace(name, time.Now().Add(-48*time.Hour))
	}
	return c
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type object interface {
	metav1.Object
	Marshal() ([]byte, error)
}

func (c *cluster) put(resource string, obj object, index ...string) {
	value, err := obj.Marshal()
	check(c.t, err)
	key := &storev1.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()}
	c.apply(&storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: value, Index: index})
}

func (c *cluster) delete(resource, namespace, name string) {
	c.apply(&storev1.Operation{Key: &storev1.Key{Resource: resource, Namespace: namespace, Name: name}, Action: storev1.Action_ACTION_DELETE})
}

func (c *cluster) apply(op *storev1.Operation) {
	_, err := c.replica.Apply(c.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{op}})
	check(c.t, err)
}

func (c *cluster) namespace(name string, created time.Time) {
	c.put("namespaces", &corev1.Namespace{Name: name, CreationTimestamp: metav1.NewTime(created)})
}

// pod creates the pod WORKLOAD-NODE of a StatefulSet, and returns the labels of its series.
func (c *cluster) pod(namespace, workload, node string) []string {
	controller := true
	c.put("pods", &corev1.Pod{Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: corev1.PodPending},
		Namespace: namespace, Name: workload + "-" + node, OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: workload, Controller: &controller}}}, "spec.nodeName="+node)
	return []string{"namespace", namespace, "pod", workload + "-" + node, "workload", workload, "workload_kind", "StatefulSet", "node", node}
}

func series(name string, pairs ...string) labels.Labels {
	return labels.FromStrings(append([]string{"__name__", name}, pairs...)...)
}

func (c *cluster) newMember(name string) *member {
	store, err := timeseries.Open(timeseries.Config{Dir: c.t.TempDir(), MinFreeBytes: 1, MaxNamespaceSeries: 50_000})
	check(c.t, err)
	m := &member{store: store, batch: store.NewBatch(), listener: bufconn.Listen(64 << 10)}
	server := grpc.NewServer(grpc.StreamInterceptor(func(s any, call grpc.ServerStream, _ *grpc.StreamServerInfo, h grpc.StreamHandler) error {
		select {
		case <-time.After(m.delay):
		case <-call.Context().Done():
		}
		return h(s, call)
	}))
	if strings.HasPrefix(name, "n") {
		summaryv1.RegisterSummaryServiceServer(server, summary.Service{Node: name, Store: store})
	}
	if !strings.HasPrefix(name, "old") {
		seriesv1.RegisterSeriesServiceServer(server, timeseries.NewService(store))
	}
	go func() { _ = server.Serve(m.listener) }()
	c.t.Cleanup(server.Stop)
	return m
}

func (c *cluster) connect(m *member) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///member", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			if m.silent {
				<-ctx.Done()
				return nil, errors.New("silent")
			}
			return m.listener.DialContext(ctx)
		}))
}

// connectNode uses the same gRPC client as package agentclient.
func (c *cluster) connectNode(ctx context.Context, n *corev1.Node) (leanrpc.ClientConn, error) {
	c.mu.Lock()
	c.dialed = append(c.dialed, n.Name)
	m := c.nodes[n.Name]
	c.mu.Unlock()
	if m.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	raw, err := m.listener.DialContext(ctx)
	conn := leanrpc.New(raw, n.Name)
	conn.AllowLargeMessages()
	return struct {
		*leanrpc.Conn
		io.Closer
	}{conn, raw}, err
}

// node adds a node. One whose name begins with "old" has no history, and only those with "n" serve summaries.
func (c *cluster) node(name string) *member {
	m := c.newMember(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = m
	c.put("nodes", &corev1.Node{Name: name})
	return m
}

// record commits one value for the series at a time.
func (m *member) record(t testing.TB, at time.Time, value float64, all ...labels.Labels) {
	m.batch.Begin(at)
	for _, l := range all {
		m.batch.Add(l, value)
	}
	check(t, m.batch.Commit())
}

// server adds a server that does not record yet.
func (c *cluster) server(name string) *member {
	m := c.newMember(name)
	m.history = metricshistory.New(metricshistory.Config{
		Name: name, Store: m.store, Replica: c.replica, Logger: slog.New(slog.DiscardHandler),
		Components: maps.All(map[string]prometheus.Gatherer{"apiserver": c.metrics}),
		Allowed: func(r auth.Request) bool {
			return r.User.Name == "admin" || slices.Contains(strings.Split(r.User.Name, "+"), r.Namespace)
		},
		Servers: func() (out []fanout.Member) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, other := range slices.Sorted(maps.Keys(c.servers)) {
				out = append(out, fanout.Member{Name: other})
				if peer := c.servers[other]; other != name {
					out[len(out)-1].Connect = fanout.WhenReady(func() (*grpc.ClientConn, error) { return c.connect(peer) })
				}
			}
			return out
		},
		ConnectNode: c.connectNode,
	})
	m.api = promapi.New(m.history.For)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servers[name] = m
	return m
}

// run records until stop is called or the test ends.
func (m *member) run(t testing.TB) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.history.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); check(t, <-done) })
	t.Cleanup(stop)
	return stop
}

// contacted returns the nodes that f connects to.
func (c *cluster) contacted(f func()) string {
	take := func() []string {
		c.mu.Lock()
		defer c.mu.Unlock()
		nodes := slices.Sorted(slices.Values(c.dialed))
		c.dialed = nil
		return slices.Compact(nodes)
	}
	take()
	f()
	return strings.Join(take(), " ")
}

// get requests a path below /prometheus/ with parameters as names and values.
func (m *member) get(t testing.TB, user, path string, pairs ...string) (int, string) {
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Add(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	m.api.ServeHTTP(w, httptest.NewRequestWithContext(access.WithUser(t.Context(), access.User{Name: user}), http.MethodGet, "/prometheus/"+path+"?"+form.Encode(), nil))
	return w.Code, w.Body.String()
}

// expect checks an instant query's values, followed by its sorted warnings, all separated by "; ".
func (m *member) expect(t testing.TB, user, query, want string, pairs ...string) {
	t.Helper()
	code, body := m.get(t, user, "api/v1/query", append(pairs, "query", query)...)
	var response struct {
		Data     struct{ Result []struct{ Value [2]any } }
		Warnings []string
	}
	check(t, json.Unmarshal([]byte(body), &response))
	var got []string
	for _, s := range response.Data.Result {
		got = append(got, s.Value[1].(string))
	}
	slices.Sort(response.Warnings)
	if code != http.StatusOK || strings.Join(append(got, response.Warnings...), "; ") != want {
		t.Errorf("%s: got %d %s, want %q", query, code, body, want)
	}
}
