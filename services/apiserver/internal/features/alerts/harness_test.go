package alerts_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// cluster is one server, with fake problems, series and receivers.
type cluster struct {
	*objectstest.Replica
	t       *testing.T
	objects *objects.Service
	service *alerts.Service
	stop    func()
	log     bytes.Buffer

	mu sync.Mutex
	// problems has the form NAMESPACE/NAME; a problem without a namespace is a node's.
	problems []string
	// amend, if set, changes each report.
	amend func(*diagnosis.Report)
	// series has, by namespace, what queries return: "found", "found on NODE", "many", "error" or "slow".
	series map[string]string
	// omitted are the members that queries miss.
	omitted  []string
	diskFull bool
	// down has the paths that respond with an error, and received the requests to the others.
	down     []string
	received map[string][]string
	searches int
	oncall   oncall
}

func inBubble(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCluster(t, objectstest.NewReplica())) })
}

func newCluster(t *testing.T, r *objectstest.Replica) *cluster {
	c := &cluster{t: t, series: map[string]string{}, received: map[string][]string{}}
	c.objects, c.Replica = objectstest.NewOver(t, r)
	for _, namespace := range []string{"kube-system", "shop", "blog"} {
		c.create("namespaces", "{metadata: {name: "+namespace+"}}")
	}
	c.start()
	t.Cleanup(func() { c.stop() })
	return c
}

func (c *cluster) newService() *alerts.Service {
	return alerts.New(alerts.Config{
		Name: "s1", Replica: c, Objects: c.objects, NewSearch: func() alerts.Search { return c }, Query: c.query, Dial: c.dial,
		Dashboards: func() []string { return nil }, Logger: slog.New(slog.NewTextHandler(&c.log, nil)),
	})
}

// start runs a Service that knows only the replicated state.
func (c *cluster) start() {
	c.service = c.newService()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.service.Run(ctx) })
	c.stop = func() { cancel(); running.Wait() }
	synctest.Wait() // for the first pass
}

// after changes the fakes, and lets time pass.
func (c *cluster) after(d time.Duration, change func()) {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	synctest.Sleep(d)
}

func (c *cluster) wait(d time.Duration) { c.after(d, func() {}) }

func (c *cluster) IsLeader() bool { return true }
func (c *cluster) Close()         {}

func (c *cluster) Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.diskFull {
		return nil, replica.ErrDiskFull
	}
	return c.Replica.Apply(ctx, tx)
}

func (c *cluster) Find(context.Context) (report diagnosis.Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.searches++
	for _, id := range c.problems {
		namespace, name, _ := strings.Cut(id, "/")
		p := &viewv1.Problem{Id: id, Cause: name, Title: name, Explanation: time.Now().String(),
			Subject: &viewv1.Reference{Namespace: namespace}}
		found := diagnosis.Found{Problem: p, Namespaces: []string{namespace}}
		if namespace == "" {
			found.Namespaces = []string{"shop"}
		}
		report.Problems = append(report.Problems, found)
	}
	for _, p := range c.service.Problems() {
		report.Problems = append(report.Problems, diagnosis.Found{Problem: p})
	}
	if c.amend != nil {
		c.amend(&report)
	}
	return report
}

func (c *cluster) query(ctx context.Context, q promapi.RuleQuery) error {
	c.mu.Lock()
	result, omitted := c.series[q.Namespace], c.omitted
	c.mu.Unlock()
	result, node, _ := strings.Cut(result, " on ")
	switch result {
	case "found":
		return q.Use(ctx, promql.Vector{{Metric: labels.FromStrings("pod", "a", "node", node), F: 1}}, omitted)
	case "many":
		var samples promql.Vector
		for i := range 200 {
			samples = append(samples, promql.Sample{Metric: labels.FromStrings("pod", fmt.Sprint(i))})
		}
		return q.Use(ctx, samples, omitted)
	case "slow":
		<-ctx.Done()
		return ctx.Err()
	case "error":
		return io.ErrUnexpectedEOF
	}
	return q.Use(ctx, nil, omitted)
}

// dial is the connection to the receivers.
func (c *cluster) dial(context.Context, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		r, err := http.ReadRequest(bufio.NewReader(server))
		if err != nil {
			return
		}
		content, _ := io.ReadAll(r.Body)
		code, name := http.StatusOK, strings.Split(r.URL.Path, "/")[2]
		if c.intercept(server, name, string(content)) {
			return
		}
		c.mu.Lock()
		if slices.Contains(c.down, name) {
			code = http.StatusGone
		} else {
			c.received[name] = c.oncall.receive(name, content, c.received[name])
		}
		c.mu.Unlock()
		fmt.Fprintf(server, "HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n", code)
	}()
	return client, nil
}

// take returns and forgets a receiver's requests.
func (c *cluster) take(name string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer delete(c.received, name)
	return c.received[name]
}

func (c *cluster) expect(name string, want ...string) {
	c.t.Helper()
	if got := c.take(name); !slices.Equal(got, want) {
		c.t.Errorf("%s got %q, want %q", name, got, want)
	}
}

func admin() context.Context { return objectstest.As(pki.AdminIdentity()) }

func as(name string) context.Context {
	return access.WithUser(context.Background(), access.User{Name: name})
}

func (c *cluster) add(name, kind string) {
	c.t.Helper()
	request := &alertsv1.AddReceiverRequest{Name: name, Url: "http://localhost/secret/" + name, Type: kind, SkipTest: true}
	if _, err := c.service.AddReceiver(admin(), request); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) list(ctx context.Context) *alertsv1.ListResponse {
	c.t.Helper()
	list, err := c.service.List(ctx, &alertsv1.ListRequest{})
	if err != nil {
		c.t.Fatal(err)
	}
	return list
}

// create stores an object without the admission of alerts.
func (c *cluster) create(resource, manifest string) {
	c.t.Helper()
	kind, _ := c.objects.Kinds().ByStoreResource(resource)
	obj := kind.New()
	if err := yaml.Unmarshal([]byte(manifest), obj); err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.objects.Create(admin(), objects.Target{Kind: kind, Namespace: obj.GetNamespace()}, obj, false); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) createRule(namespace, rule string) {
	c.create("configmaps", `{metadata: {namespace: `+namespace+`, name: rules, labels: {muster.io/alert-rules: "true"}},
  data: {f: "groups: [{name: g, rules: [`+rule+`]}]"}}`)
}
