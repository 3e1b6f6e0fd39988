//go:build e2e

package observability_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// shared is the cluster of sharedCluster. It starts with the first test that needs it.
var shared struct {
	once    sync.Once
	cluster *harness.Cluster
	err     error
}

func TestMain(m *testing.M) {
	if err := harness.Isolate(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if shared.cluster != nil {
		if err := shared.cluster.Down(context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// sharedCluster returns a cluster of 1 server and 2 nodes with the example images, for tests that
// inject no faults. Such a test calls t.Parallel, and works in its own namespaces.
func sharedCluster(t testing.TB) (*harness.Cluster, harness.Kubectl) {
	t.Helper()
	shared.once.Do(func() {
		var dir string // scripts/isolate removes it
		dir, shared.err = os.MkdirTemp("", "m")
		if shared.err != nil {
			return
		}
		ctx := context.Background()
		shared.cluster, shared.err = harness.Up(ctx, "shared", filepath.Join(dir, "c"), 1, 2)
		if shared.err == nil {
			shared.err = shared.cluster.LoadImages(ctx)
		}
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.cluster, shared.cluster.Admin(t)
}

// musterAs runs the client commands of muster in the same way as kubectl's.
func musterAs(kubeconfig string) harness.Kubectl {
	return harness.Kubectl{Path: harness.Muster(), Env: []string{"KUBECONFIG=" + kubeconfig}}
}

// namespaceUser returns the path of a kubeconfig for the user NAMESPACE-ROLE, who has a ClusterRole,
// such as view, in one existing namespace. The kubeconfig selects that namespace.
func namespaceUser(t *testing.T, c *harness.Cluster, namespace, role string) string {
	t.Helper()
	user, path := namespace+"-"+role, filepath.Join(t.TempDir(), "kubeconfig")
	musterAs(c.Kubeconfig()).Output(t, "token", "user", user, "--ttl", "1h", "--output", path)
	harness.KubectlAs(c.Kubeconfig()).Output(t, "create", "rolebinding", user, "--clusterrole", role, "--user", user, "-n", namespace)
	harness.KubectlAs(path).Output(t, "config", "set-context", "--current", "--namespace", namespace)
	return path
}

// promSample is one element of an instant vector.
type promSample struct {
	Labels map[string]string
	Value  float64
}

// promQuery evaluates an expression that returns an instant vector, as the kubeconfig's user.
func promQuery(ctx context.Context, kubeconfig, expression string) (samples []promSample, warnings []string, err error) {
	out, err := harness.Output(ctx, harness.OwnKubectl(), "--kubeconfig", kubeconfig, "get", "--raw", "/prometheus/api/v1/query?query="+url.QueryEscape(expression))
	if err != nil {
		return nil, nil, err
	}
	var response struct {
		Warnings []string
		Data     struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	if err := json.Unmarshal([]byte(out), &response); err != nil {
		return nil, nil, fmt.Errorf("%s: %w: %s", expression, err, out)
	}
	for _, r := range response.Data.Result {
		value, err := strconv.ParseFloat(fmt.Sprint(r.Value[1]), 64)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", expression, err)
		}
		samples = append(samples, promSample{r.Metric, value})
	}
	return samples, response.Warnings, nil
}

// awaitSamples waits until an expression, such as `x > 0`, returns samples.
func awaitSamples(t testing.TB, kubeconfig, expression string) (samples []promSample) {
	t.Helper()
	poll.NoError(t, func() (err error) {
		var warnings []string
		if samples, warnings, err = promQuery(t.Context(), kubeconfig, expression); err == nil && len(samples) == 0 {
			return errors.New(expression + " returns nothing " + strings.Join(warnings, "; "))
		}
		return err
	})
	return samples
}
