//go:build long

package limits_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/controlplane"
	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/testing/poll"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

const (
	// maxMemory is the resident memory within which the server must stay.
	maxMemory = 1 << 30
	// At killMemory, the server is killed to protect the machine.
	killMemory = 3 << 30
)

// server is a `muster server` with its administrator's clients.
type server struct {
	*process.Process
	plane *controlplane.ControlPlane
	admin client
	views viewv1.ViewServiceClient
	// peak is the highest resident memory so far, in bytes.
	peak       int64
	namespaces map[string]types.UID
}

func startServer(t *testing.T) *server {
	logs := filepath.Join(harness.Root(), "build", "test")
	harness.Must(t, os.MkdirAll(logs, 0o755))
	plane := &controlplane.ControlPlane{Dir: t.TempDir(), LogPrefix: filepath.Join(logs, "limits-"), PodCIDR: "10.244.0.0/16"}
	t.Cleanup(plane.Stop)
	harness.Must(t, plane.StartMuster(t.Context(), harness.Muster()))
	s := &server{Process: plane.Processes[0], plane: plane, namespaces: map[string]types.UID{}}
	go guardMachine(t.Context(), s.PID())

	config, err := clientcmd.BuildConfigFromFlags("", plane.Kubeconfig)
	harness.Must(t, err)
	s.admin = newClient(t, config)
	rpcConfig, err := kubeconfig.Load(plane.Kubeconfig)
	harness.Must(t, err)
	rpc, err := sdk.Dial(rpcConfig)
	harness.Must(t, err)
	t.Cleanup(func() { _ = rpc.Close() })
	s.views = viewv1.NewViewServiceClient(rpc.Conn())
	return s
}

// guardMachine kills a process that passes killMemory.
func guardMachine(ctx context.Context, pid int) {
	for wait.Sleep(ctx, 50*time.Millisecond) {
		resident, err := process.Resident(pid)
		if err != nil {
			return
		}
		if resident > killMemory {
			fmt.Printf("killing the server, which has %d MiB\n", resident>>20)
			_ = syscall.Kill(pid, syscall.SIGKILL) // It may have exited.
			return
		}
	}
}

func (s *server) restart(t *testing.T) {
	s.Stop()
	harness.Must(t, s.Start())
	go guardMachine(t.Context(), s.PID())
	harness.Must(t, s.plane.Await(t.Context(), "/readyz"))
}

// measure runs a step, waits until the server is idle, and checks its memory.
func (s *server) measure(t *testing.T, step func() (description string)) {
	t.Helper()
	before := s.Used()
	description := step()
	s.awaitIdle(t, 100*time.Millisecond)
	peak, err := process.TakePeak(s.PID())
	harness.Must(t, err)
	s.peak = max(s.peak, peak)
	t.Logf("%5d MiB %6.2f s  %s", peak>>20, (s.Used() - before).Seconds(), description)
	if peak > maxMemory {
		t.Errorf("%s: the server had %d MiB, want at most %d", description, peak>>20, maxMemory>>20)
	}
}

// awaitIdle waits for a period in which the server uses at most a tenth of a core.
func (s *server) awaitIdle(t *testing.T, period time.Duration) {
	t.Helper()
	poll.NoError(t, func() error {
		before := s.Used()
		wait.Sleep(t.Context(), period)
		if used := s.Used() - before; used > period/10 {
			return fmt.Errorf("the server is still computing: %v of CPU time in %v", used, period)
		}
		return nil
	})
}

// muster runs a command as the administrator.
func (s *server) muster(t *testing.T, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	return harness.Output(ctx, harness.Muster(), append(args, "--kubeconfig", s.plane.Kubeconfig)...)
}

// ensureNamespace creates a namespace that accepts pods, and returns its UID.
func (s *server) ensureNamespace(t *testing.T, name string) types.UID {
	if s.namespaces[name] == "" {
		var created corev1.Namespace
		if name != metav1.NamespaceDefault {
			s.admin.must(t, http.MethodPost, "/api/v1/namespaces", object{"metadata": object{"name": name}})
		}
		decode(t, s.admin.must(t, http.MethodGet, "/api/v1/namespaces/"+name, nil), &created)
		harness.Must(t, s.plane.Await(t.Context(), "/api/v1/namespaces/"+name+"/serviceaccounts/default"))
		s.namespaces[name] = created.UID
	}
	return s.namespaces[name]
}

// client sends requests to the Kubernetes API, and never retries.
type client struct {
	*discovery.DiscoveryClient
	config *rest.Config
	http   *http.Client
}

func newClient(t *testing.T, config *rest.Config) client {
	config.DisableCompression = true
	httpClient, err := rest.HTTPClientFor(config)
	harness.Must(t, err)
	return client{discovery.NewDiscoveryClientForConfigOrDie(config), config, httpClient}
}

// do returns the status code and the body of a response. The error is set unless the request succeeded.
func (c client) do(ctx context.Context, method, path, accept string, body any) (int, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, poll.Limit)
	defer cancel()
	var content io.Reader
	if body != nil {
		content = bytes.NewReader(encode(body))
	}
	request, err := http.NewRequestWithContext(ctx, method, c.config.Host+path, content)
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Accept", accept)
	request.Header.Set("Content-Type", jsonType)
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", string(types.MergePatchType))
	}
	response, err := c.http.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s %s as %s: %s: %.400s", method, path, accept, response.Status, data)
	}
	return response.StatusCode, data, err
}

func (c client) must(t *testing.T, method, path string, body any) []byte {
	t.Helper()
	_, data, err := c.do(t.Context(), method, path, jsonType, body)
	harness.Must(t, err)
	return data
}
