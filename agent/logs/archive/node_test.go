package archive_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/logs/archive"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// node is an archive with the live logs of a node, which it writes and removes as the agent does.
type node struct {
	*archive.Archive
	t    testing.TB
	cfg  archive.Config
	live logs.Store
	stop func()
}

func newNode(t testing.TB, maxBytes int64) *node {
	dir := t.TempDir()
	n := &node{t: t, live: logs.Store{Dir: filepath.Join(dir, "logs"), Public: filepath.Join(dir, "public")}, stop: func() {}}
	n.cfg = archive.Config{
		MaxBytes: maxBytes, Retention: archive.DefaultRetention,
		Dir: filepath.Join(dir, "archive"), Live: n.live, Logger: slog.New(slog.DiscardHandler),
	}
	n.restart()
	t.Cleanup(func() { n.stop() })
	return n
}

// restart forgets all that was in memory, and does not call run.
func (n *node) restart() {
	n.stop()
	n.Archive = archive.New(n.cfg)
	n.live.Keep = n.Keep
}

func (n *node) run() {
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.check(n.Run(ctx)) })
	n.stop = func() { cancel(); running.Wait() }
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Error(err)
	}
}

// pod starts a pod of the Deployment that the name begins with.
func (n *node) pod(namespace, name string) *corev1.Pod {
	app, _, _ := strings.Cut(name, "-")
	p := &corev1.Pod{
		Namespace: namespace, Name: name, UID: types.UID(namespace + "-" + name), CreationTimestamp: metav1.Now(),
		Labels:          map[string]string{"app": app, "pod-template-hash": "h"},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: app + "-h", Controller: new(true)}}}
	n.Observe(nil, p)
	n.check(n.live.Prepare(key(p)))
	return p
}

func key(p *corev1.Pod) logs.Pod {
	return logs.Pod{Namespace: p.Namespace, Name: p.Name, UID: string(p.UID)}
}

func (n *node) delete(p *corev1.Pod) {
	n.check(n.live.Remove(string(p.UID)))
	n.Observe(p, nil)
}

// write appends entries, each "STREAM TAG TEXT", to the log of container "main". They are a microsecond apart.
func (n *node) write(p *corev1.Pod, attempt int, entries ...string) {
	var content []byte
	start := time.Now()
	for i, e := range entries {
		content = fmt.Appendf(content, "%s %s\n", start.Add(time.Duration(i)*time.Microsecond).Format(time.RFC3339Nano), e)
	}
	time.Sleep(time.Duration(len(entries)) * time.Microsecond)
	path := n.live.Path(key(p), "main", attempt)
	n.check(os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	n.check(err)
	_, err = f.Write(content)
	n.check(err)
	n.check(f.Close())
	n.check(os.Chtimes(path, time.Now(), time.Now())) // The kernel does not know virtual time.
}

func (n *node) log(p *corev1.Pod, lines ...string) {
	entries := make([]string, len(lines))
	for i, l := range lines {
		entries[i] = "stdout F " + l
	}
	n.write(p, 0, entries...)
}

// rotate keeps four rotated files, as a log writer does.
func (n *node) rotate(p *corev1.Pod) {
	path := n.live.Path(key(p), "main", 0)
	for i := 3; i > 0; i-- {
		_ = os.Rename(fmt.Sprint(path, ".", i), fmt.Sprint(path, ".", i+1))
	}
	_ = os.Rename(path, path+".1")
}

func (n *node) archived(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(n.cfg.Dir, "v1", pattern))
	n.check(err)
	return paths
}

// result collects the responses of a search.
type result struct {
	grpc.ServerStream
	ctx             context.Context
	lines, warnings []string
}

func (r *result) Context() context.Context { return r.ctx }

func (r *result) Send(response *logsv1.ScanResponse) error {
	for _, l := range response.GetLines() {
		r.lines = append(r.lines, string(l.GetText()))
	}
	r.warnings = append(r.warnings, response.GetWarnings()...)
	return nil
}

func (n *node) scan(request *logsv1.ScanRequest) *result {
	r := &result{ctx: n.t.Context()}
	n.check(n.Scan(request, r))
	return r
}

func (n *node) expect(q *logsv1.Query, want string) {
	n.t.Helper()
	if r := n.scan(&logsv1.ScanRequest{Query: q}); strings.Join(r.lines, " ") != want || len(r.warnings) > 0 {
		n.t.Errorf("%v: got %.200q with warnings %q, want %.200q", q, strings.Join(r.lines, " "), r.warnings, want)
	}
}
