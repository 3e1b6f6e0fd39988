//go:build long

package rollout_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// shop is the tutorial's application in a dedicated cluster.
type shop struct {
	testing.TB
	cluster *harness.Cluster
	shell   harness.Shell
	// ingress and service are URLs. Only nodes can reach the Service.
	ingress, service string
}

func newShop(t testing.TB, servers, nodes int) shop {
	c, _ := harness.NewExampleCluster(t, servers, nodes)
	s := shop{TB: t, cluster: c, shell: newTutorialShell(t, c)}
	s.run("muster apply --wait -f deploy/examples/rollouts/shop.yaml")
	s.ingress = "http://" + s.run("kubectl get ingress shop -o jsonpath='{.status.loadBalancer.ingress[0].ip}'")
	s.service = "http://" + s.run("kubectl get service shop -o jsonpath='{.spec.clusterIP}'")
	s.awaitResponse("first")
	return s
}

// in returns the shop for a subtest.
func (s shop) in(t testing.TB) shop {
	s.TB = t
	return s
}

func (s shop) run(command string) string {
	s.Helper()
	return s.shell.Must(s, command)
}

func (s shop) await(command string, texts ...string) string {
	s.Helper()
	return s.shell.Wait(s, command, texts...)
}

// awaitStatus waits for texts in the status, in which single spaces separate the columns.
func (s shop) awaitStatus(texts ...string) {
	s.Helper()
	s.Log(s.await("muster rollout status deployment/shop --watch=false 2>&1 | tr -s ' '", texts...))
}

// curl returns a command that requests the ingress. The flags may set another host, because curl uses the first.
func (s shop) curl(flags string) string {
	return "curl -sS -m 10 " + flags + " -H 'Host: shop.example.com' " + s.ingress
}

func (s shop) awaitResponse(text string, flags ...string) {
	s.Helper()
	s.await(s.curl(strings.Join(flags, " ")), text)
}

// release replaces the rollout's annotations, which are NAME=VALUE without "muster.io/", and then changes the environment.
func (s shop) release(env string, annotations ...string) {
	s.Helper()
	values := map[string]string{}
	for _, annotation := range annotations {
		name, value, _ := strings.Cut(annotation, "=")
		values["muster.io/"+name] = value
	}
	patch, err := json.Marshal([]map[string]any{{"op": "replace", "path": "/metadata/annotations", "value": values}})
	if err != nil {
		s.Fatal(err)
	}
	s.run(fmt.Sprintf("kubectl patch deployment/shop --type json -p '%s' && kubectl set env deployment/shop %s", patch, env))
}

// restore returns to the first version, which needs no steps, and waits until the other pods are gone.
func (s shop) restore() {
	s.Helper()
	s.run("kubectl set env deployment/shop VERSION=first FAIL_PERCENT=0 DELAY- && muster rollout status deployment/shop")
	s.awaitStable()
}

// awaitStable waits until only the pods of one revision are left.
func (s shop) awaitStable() {
	s.Helper()
	s.await("echo pods=$(kubectl get pods -l app=shop -o name | wc -l).", "pods=2.")
}

// load sends up to 25 requests a second from a node, each on a new connection. The returned function stops the load,
// and counts the responses by version and by status code. A request without a response has the code 000.
func (s shop) load(node, url string) (stop func() map[string]int) {
	running := filepath.Join(s.TempDir(), "running")
	harness.WriteFile(s, running, "")
	done := make(chan string, 1)
	go func() {
		out, err := s.cluster.Exec(s.Context(), node, "sh", "-c",
			`while [ -e "$0" ]; do curl -s -m 10 --rate 25/s -H 'Host: shop.example.com' -w '%{http_code}\n' "$1/?[1-25]"; done; true`, running, url)
		if err != nil {
			out = err.Error()
		}
		done <- out
	}()
	return func() map[string]int {
		if err := os.Remove(running); err != nil {
			s.Fatal(err)
		}
		counts := map[string]int{}
		for line := range strings.Lines(<-done) {
			counts[strings.TrimSpace(line)]++
		}
		s.Logf("responses of %s: %v", url, counts)
		return counts
	}
}

// wantOnly checks that the counts of a load have exactly these versions and status codes.
func (s shop) wantOnly(counts map[string]int, want ...string) {
	s.Helper()
	for _, key := range want {
		if counts[key] == 0 || len(counts) != len(want) {
			s.Fatalf("got the responses %v, want exactly %q", counts, want)
		}
	}
}
