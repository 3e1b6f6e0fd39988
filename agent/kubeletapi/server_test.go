package kubeletapi_test

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/kubeletapi"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/agent/stream"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

var web = &corev1.Pod{
	Namespace: "default", Name: "web", UID: types.UID("u1"),
	Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main"}}},
}

// pods holds one.
type pods struct{ *corev1.Pod }

func (p pods) Get(namespace, name string) (*corev1.Pod, bool) {
	return p.Pod, namespace == p.Namespace && name == p.Name
}

// node has one pod.
func node(t *testing.T) kubeletapi.Config {
	t.Helper()
	containers := fake.New("serve")
	if _, err := containers.EnsureSandbox(t.Context(), runtime.SandboxConfig{PodUID: "u1", Namespace: "default", Name: "web", CgroupParent: "/muster"}); err != nil {
		t.Fatal(err)
	}
	image, err := containers.Pull(t.Context(), "serve", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := containers.CreateAndStart(t.Context(), "u1", runtime.ContainerConfig{Name: "main", Image: image, Command: []string{"serve"}}); err != nil {
		t.Fatal(err)
	}
	containers.Use("u1", "main", 1000)
	measured := stats.New(stats.Config{
		Node: "n1", DataDir: t.TempDir(), Runtime: containers, Logger: slog.New(slog.DiscardHandler),
		Pod:     func(string, string) (*corev1.Pod, bool) { return web, true },
		Volumes: func(string) []persistent.Usage { return nil },
		Disk:    func(context.Context, *corev1.Pod) (pod.Disk, error) { return pod.Disk{}, nil },
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- measured.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	own := prometheus.NewRegistry()
	own.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "own"}))
	return kubeletapi.Config{
		Node: "n1", Pods: func() []*corev1.Pod { return []*corev1.Pod{web} }, Stats: measured, Metrics: own, Probes: prometheus.NewRegistry(),
		Healthy:  func(context.Context) error { return errors.New("the node network is not set up yet") },
		Sessions: stream.New(pods{web}, containers),
		Logs: func(_ context.Context, r *agentv1.LogsRequest, send func([]byte) error) error {
			if r.GetPod() != "web" {
				return status.Error(codes.NotFound, "pod is not on this node")
			}
			return send([]byte(r.GetNamespace() + " " + r.GetContainer() + "\n"))
		},
		Verify: func(*x509.Certificate) error { return nil }, Logger: slog.New(slog.DiscardHandler),
	}
}

func TestPaths(t *testing.T) {
	h := kubeletapi.New(node(t))
	for path, want := range map[string]struct {
		code int
		body []string
	}{
		"/healthz":      {500, []string{"[+]ping ok\n[-]syncloop failed: the node network is not set up yet\nhealthz check failed"}},
		"/healthz/ping": {200, []string{"ok"}}, "/healthz/ping?verbose": {200, []string{"[+]ping ok\nhealthz check passed"}}, "/healthz/other": {404, nil},
		"/pods":             {200, []string{`"kind":"PodList"`, `"name":"web"`}},
		"/stats/summary":    {200, []string{`"nodeName":"n1"`, `"podRef":{"name":"web","namespace":"default","uid":"u1"}`, `"workingSetBytes":1000`, `"rootfs":`, `"imageFs":`}},
		"/metrics":          {200, []string{"own 0"}},
		"/metrics/probes":   {200, nil},
		"/metrics/resource": {200, []string{`container_memory_working_set_bytes{container="main",namespace="default",pod="web"} 1000 `, "resource_scrape_error 0"}},
		"/metrics/cadvisor": {200, []string{`container_memory_working_set_bytes{container="main",id="/muster/`, "machine_cpu_cores"}},
		"/containerLogs/default/web/main?tailLines=1": {200, []string{"default main"}},
		"/containerLogs/default/web/main?tailLines=x": {400, []string{`tailLines: invalid value "x"`}},
		"/containerLogs/default/other/main":           {404, []string{"pod is not on this node"}},
		"/nothing":                                    {404, nil},
		"http://n1":                                   {307, nil}, // has no path at all
	} {
		code, body := ask(h, http.MethodGet, path, "", certificate(pki.AdminIdentity()))
		if code != want.code {
			t.Errorf("%s: %d %s, want %d", path, code, body, want.code)
		}
		for _, part := range want.body {
			if !strings.Contains(body, part) {
				t.Errorf("%s has no %s: %s", path, part, body)
			}
		}
	}
	if code, _ := ask(h, http.MethodPost, "/pods", "", certificate(pki.AdminIdentity())); code != http.StatusMethodNotAllowed {
		t.Errorf("POST /pods: %d", code)
	}
}
