//go:build e2e

package cluster_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/pki"
	"github.com/musterhq/muster/sdk"
)

// load writes ConfigMaps through the SDK and watches them, until it is ended.
type load struct {
	client *sdk.Client
	stop   context.CancelFunc
	group  sync.WaitGroup

	mu     sync.Mutex
	stored map[string]string // what was acknowledged last, by name
	seen   map[string]string // what the watch has shown last
	errs   []error
}

const loadWriters = 4

func startLoad(t *testing.T, c *harness.Cluster, hosts ...byte) *load {
	t.Helper()
	admin, err := harness.Administrator(c.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	var servers []string
	for _, host := range hosts {
		servers = append(servers, addressOf(t, c, host)+":6442")
	}
	client, err := sdk.Dial(sdk.Config{Servers: servers, TLS: admin.PeerTLS(pki.IsServer, "h2")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	ctx, cancel := context.WithCancel(t.Context())
	l := &load{client: client, stop: cancel, stored: map[string]string{}, seen: map[string]string{}}
	watch := sdk.Watch[*corev1.ConfigMap](ctx, client, sdk.WatchOptions{Namespace: "default", LabelSelector: "load", SendInitialEvents: true})
	l.group.Go(func() { l.watch(ctx, watch) })
	for i := range loadWriters {
		l.group.Go(func() { l.write(ctx, i) })
	}
	return l
}

func (l *load) failed(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errs = append(l.errs, fmt.Errorf("%s: %w", now(), err))
}

// write creates objects and updates each once. A write that has begun is finished.
func (l *load) write(ctx context.Context, writer int) {
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-pace.C
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
			Namespace: "default", Name: fmt.Sprintf("load-%d-%d", writer, i), Labels: map[string]string{"load": ""}}}
		for _, text := range []string{"created", "updated"} {
			object.Data = map[string]string{"state": text}
			save := sdk.Update[*corev1.ConfigMap]
			if text == "created" {
				save = sdk.Create[*corev1.ConfigMap]
			}
			stored, err := save(context.WithoutCancel(ctx), l.client, object)
			if err != nil {
				l.failed(fmt.Errorf("%s %s: %w", object.Name, text, err))
				break
			}
			object = stored
			l.mu.Lock()
			l.stored[object.Name] = text
			l.mu.Unlock()
		}
	}
}

// watch expects each object to be added once, and then to change once.
func (l *load) watch(ctx context.Context, watch *sdk.Watcher[*corev1.ConfigMap]) {
	for event, err := range watch.All() {
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			l.failed(fmt.Errorf("watch: %w", err))
			return
		}
		if event.Object == nil || event.Type == sdk.Bookmark {
			continue
		}
		name, state := event.Object.Name, event.Object.Data["state"]
		l.mu.Lock()
		before, known := l.seen[name]
		l.seen[name] = state
		l.mu.Unlock()
		if known && (before != "created" || state != "updated") {
			l.failed(fmt.Errorf("watch: %s was %q and is %q", name, before, state))
		}
	}
}

// end stops the load and checks that nothing failed, and that every acknowledged
// write is stored and was seen.
func (l *load) end(t *testing.T) {
	t.Helper()
	if err := eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.seen)+loadWriters < len(l.stored) {
			return errorf("%d objects are stored, the watch has shown %d", len(l.stored), len(l.seen))
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	l.stop()
	l.group.Wait()
	if len(l.errs) > 0 {
		t.Errorf("%d calls failed, the first: %v", len(l.errs), l.errs[:min(5, len(l.errs))])
	}
	found := map[string]string{}
	for object, err := range sdk.All[*corev1.ConfigMap](t.Context(), l.client, sdk.ListOptions{Namespace: "default", LabelSelector: "load"}) {
		if err != nil {
			t.Fatal(err)
		}
		found[object.Name] = object.Data["state"]
	}
	for name, state := range l.stored {
		if found[name] != state {
			t.Errorf("%s was acknowledged as %s and is %q", name, state, found[name])
		}
	}
	t.Logf("%d objects written and found", len(found))
	if len(found) < 100 {
		t.Errorf("only %d objects were written", len(found))
	}
}

// forwarded keeps a port-forward to a pod open through one server, and asks the
// program behind it until it is ended.
func forwarded(t *testing.T, c *harness.Cluster, host byte) (end func()) {
	t.Helper()
	cmd, out := start(t, harness.OwnKubectl(), "--kubeconfig", c.Kubeconfig(), "--server", "https://"+addressOf(t, c, host)+":6443",
		"port-forward", "deployment/whoami-deployment", ":8000")
	var port []string
	if err := eventually(t, func() error {
		if port = regexp.MustCompile(`127\.0\.0\.1:(\d+)`).FindStringSubmatch(out.String()); port == nil {
			return errorf("port-forward printed %q", out)
		}
		return nil
	}); err != nil {
		stop(cmd)
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	asking.Go(func() {
		pace := time.NewTicker(50 * time.Millisecond)
		defer pace.Stop()
		for answers := 0; ; answers++ {
			response, err := http.Get("http://127.0.0.1:" + port[1])
			if err == nil {
				_, err = io.Copy(io.Discard, response.Body)
				response.Body.Close()
			}
			if err != nil {
				t.Errorf("port-forward through %s, after %d answers: %v\n%s", addressOf(t, c, host), answers, err, out)
				return
			}
			select {
			case <-pace.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		asking.Wait()
		stop(cmd)
	}
}

// TestRollingUpgrade replaces the servers of the released version one by one by
// this version, and then the agent of a node with running pods.
func TestRollingUpgrade(t *testing.T) {
	released, err := harness.Released(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c := ownClusterBy(t, released, "upg", 3, 1)
	if err := c.LoadImages(t.Context()); err != nil {
		t.Fatal(err)
	}
	own := func(args ...string) string {
		t.Helper()
		out, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	own("apply", "-f", harness.Root()+"/deploy/examples")
	own("run", "ends", "--image=busybox", "--", "sh", "-c", "echo begun; until [ -e /end ]; do sleep 0.2; done")
	own("wait", "--for=condition=Ready", "pod/ends", "--timeout=60s")
	own("rollout", "status", "deployment/whoami-deployment", "--timeout=60s")

	hosts := []byte{11, 12, 13}
	load := startLoad(t, c, hosts...)
	for i, host := range hosts {
		end := forwarded(t, c, hosts[(i+1)%len(hosts)])
		endServer(t, c, fmt.Sprintf("server%d", host-10))
		startServer(t, c, host)
		end()
	}
	load.end(t)
	sameState(t, c)

	pod := strings.Fields(own("get", "pods", "-l", "app=whoami", "-o", "name"))[0]
	before := own("get", pod, "-o", "jsonpath={.status.containerStatuses[0].containerID}")
	// The node is upgraded, returns to the released version, and is upgraded again.
	for _, binary := range []string{harness.Muster(), released, harness.Muster()} {
		replaceAgent(t, c, binary)
		own("exec", "ends", "--", "true")
		if after := own("get", pod, "-o", "jsonpath={.status.containerStatuses[0].containerID}"); after != before {
			t.Errorf("the agent of %s replaced container %s by %s", binary, before, after)
		}
		if log := own("logs", "ends"); !strings.Contains(log, "begun") {
			t.Errorf("with the agent of %s the log is %q", binary, log)
		}
	}
	own("exec", "ends", "--", "touch", "/end")
	if err := eventually(t, func() error {
		if n := own("get", "pod", "ends", "-o", "jsonpath={.status.containerStatuses[0].restartCount} {.status.phase}"); n != "1 Running" {
			return errorf("restarts and phase after the program ended: %s", n)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if log := own("logs", "ends"); !strings.Contains(log, "begun") {
		t.Errorf("the restarted container logged %q", log)
	}

	// The released version would reject every later update of the service.
	newField := []string{"patch", "service", "whoami-clusterip", "-p", `{"spec": {"trafficDistribution": "PreferClose"}}`}
	out, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", newField...)
	refusal(t, out, err, "muster members raise-level")
	if out, err := harness.Run(t.Context(), "", harness.Muster(), "members", "raise-level", "--kubeconfig", c.Kubeconfig()); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	own(newField...)
	refusesOld(t, c, released)
	sameState(t, c)
}

// replaceAgent has another binary run node1.
func replaceAgent(t *testing.T, c *harness.Cluster, binary string) {
	t.Helper()
	if out, err := c.Dev(t.Context(), "kill", "node1/agent"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if out, err := harness.Run(t.Context(), "", binary, "dev", "start", "--name", c.Name, "--data-dir", c.Dir, "node1/agent"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if _, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "wait", "--for=condition=Ready", "node/node1", "--timeout=30s"); err != nil {
		t.Fatal(err)
	}
}

// refusesOld expects that a server of the released version can neither go on with its
// data nor join, now that the cluster is at a higher feature level.
func refusesOld(t *testing.T, c *harness.Cluster, released string) {
	t.Helper()
	endServer(t, c, "server3")
	out, err := harness.Run(t.Context(), "", released, "dev", "start", "--name", c.Name, "--data-dir", c.Dir, "server3")
	refusal(t, out, err, "format 2 was written by another version")
	startServer(t, c, 13)
	m := newMachine(t, c, 30)
	out, err = m.run(t, released, "server", "--join", token(t, c, "--role", "server"), "--name", "s9",
		"--advertise-address", m.ip, "--data-dir", m.dir+"/s9")
	refusal(t, out, err, "too old for this cluster")
}

// sameState compares the hashes of the state that `muster members` shows.
func sameState(t *testing.T, c *harness.Cluster) {
	t.Helper()
	if err := eventually(t, func() error {
		out, err := harness.Run(t.Context(), "", harness.Muster(), "members", "--kubeconfig", c.Kubeconfig())
		if err != nil {
			return err
		}
		lines := strings.Split(strings.TrimSpace(out), "\n")
		column := slices.Index(strings.Fields(lines[0]), "HASH") - 1 // the heading is of two words
		if column < 0 || len(lines) < 4 {
			return errorf("no hashes of three servers in\n%s", out)
		}
		hash := strings.Fields(lines[1])[column]
		for _, line := range lines[1:4] {
			if other := strings.Fields(line)[column]; other != hash || other == "-" {
				return errorf("the servers differ:\n%s", out)
			}
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
