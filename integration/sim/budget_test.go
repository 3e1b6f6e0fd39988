package sim_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

// checkBudget compares a count with its line in scripts/check/budgets.txt.
func checkBudget(t *testing.T, name string, count int) {
	t.Helper()
	budgets, err := os.ReadFile("testdata/budgets.txt")
	if err != nil {
		t.Fatal(err)
	}
	var budget int
	_, line, _ := strings.Cut(string(budgets), "\n"+name+" ")
	if _, err := fmt.Sscan(line, &budget); err != nil {
		t.Fatalf("scripts/check/budgets.txt has no number for %s: %v", name, err)
	}
	t.Logf("%s: %d, budget %d", name, count, budget)
	if count > budget {
		t.Errorf(`%s exceeds its budget. To find the cause, see "Stay within the budgets" in CONTRIBUTING.md. `+
			"If the growth is necessary, set %[1]s to %d in scripts/check/budgets.txt, and say why in the commit message.", name, count*105/100+2)
	}
}

// allocations returns the allocations of the whole process per call of f, which it calls 100 times.
func allocations(f func()) int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // A collection would empty the pools.
	return int(testing.AllocsPerRun(99, func() {
		f()
		synctest.Wait()
	}))
}

func TestBudgetOfAnIdleServer(t *testing.T) {
	before := runtime.NumGoroutine()
	simulate(t, 1, 0, func(t *testing.T, _ *sim.Cluster) {
		synctest.Sleep(time.Minute)
		checkBudget(t, "idle/goroutines", runtime.NumGoroutine()-before)
		checkBudget(t, "idle/allocations-per-second", allocations(func() { time.Sleep(time.Second) }))
	})
}

// budgetPod returns a pod that can be created repeatedly.
func budgetPod() *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", GenerateName: "web-", Labels: map[string]string{"app": "web"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web:1"}}},
	}
}

func TestBudgetOfRESTRequests(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewAPI(t)
		config := c.Servers[0].REST("10.3.0.1", pki.AdminIdentity())
		// The number of compressed blocks and of HTTP/2 frames would vary between runs.
		config.DisableCompression, config.NextProtos = true, []string{"http/1.1"}
		client, err := rest.HTTPClientFor(config)
		if err != nil {
			t.Fatal(err)
		}
		defer utilnet.CloseIdleConnectionsFor(client.Transport)
		base := config.Host + "/api/v1/namespaces/default/"
		discard := func(response *http.Response, err error) {
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode > http.StatusCreated {
				t.Fatalf("%s: %s, %v", response.Request.URL, response.Status, err)
			}
		}
		get := func(path string) int { return allocations(func() { discard(client.Get(base + path)) }) }
		create := func(path string, obj any) int {
			body, err := json.Marshal(obj)
			if err != nil {
				t.Fatal(err)
			}
			return allocations(func() { discard(client.Post(base+path, "application/json", bytes.NewReader(body))) })
		}
		pod := budgetPod()
		configMap := &corev1.ConfigMap{ObjectMeta: pod.ObjectMeta, Data: map[string]string{"value": strings.Repeat("x", 1024)}}
		checkBudget(t, "allocations/rest/create-configmap", create("configmaps", configMap))
		checkBudget(t, "allocations/rest/create-pod", create("pods", pod))
		checkBudget(t, "allocations/rest/list-pods", get("pods"))
		pod.Name = "web"
		sim.Create(c, pod)
		checkBudget(t, "allocations/rest/get-pod", get("pods/web"))
	})
}

func TestBudgetOfGRPCRequests(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c, ctx := sim.NewAPI(t), t.Context()
		discard := func(_ any, err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		pod := budgetPod()
		checkBudget(t, "allocations/grpc/create-pod", allocations(func() { discard(sdk.Create(ctx, c.Client, pod)) }))
		checkBudget(t, "allocations/grpc/list-pods", allocations(func() { discard(sdk.List[*corev1.Pod](ctx, c.Client, sdk.ListOptions{})) }))
		pod.Name = "web"
		sim.Create(c, pod)
		checkBudget(t, "allocations/grpc/get-pod", allocations(func() { discard(sdk.Get[*corev1.Pod](ctx, c.Client, "default", "web")) }))
	})
}
