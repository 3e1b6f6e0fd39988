//go:build e2e

package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
)

// sleepingApp is formatted with a name and an idle time. Its probe must not keep it awake.
const sleepingApp = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata:
      labels: {app: %[1]s}
      annotations: {muster.io/sleep-after: %[2]s}
    spec:
      nodeSelector: {kubernetes.io/hostname: node1}
      containers:
      - name: web
        image: jwilder/whoami
        readinessProbe: {httpGet: {port: 8000}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec:
  selector: {app: %[1]s}
  type: NodePort
  ports: [{port: 8000}]
---
`

// sleeper is a cluster with the application "web" on node1.
type sleeper struct {
	*harness.Cluster
	service string
}

func (s sleeper) kubectl(t testing.TB, stdin string, args ...string) string {
	t.Helper()
	out := s.PipeToKubectl(t, stdin, args...)
	return strings.TrimSpace(out)
}

func newSleeper(t testing.TB, nodes int) (sleeper, harness.Kubectl) {
	c, kubectl := harness.NewExampleCluster(t, 1, nodes)
	s := sleeper{Cluster: c}
	s.kubectl(t, fmt.Sprintf(sleepingApp, "web", "1s"), "apply", "-f", "-")
	s.kubectl(t, "", "rollout", "status", "deployment/web")
	s.service = "http://" + s.kubectl(t, "", "get", "service", "web", "-o", "jsonpath={.spec.clusterIP}") + ":8000"
	return s, kubectl
}

// awaitSleep waits until the containers of all applications have stopped, which is shortly after the condition is set.
func (s sleeper) awaitSleep(t testing.TB) {
	t.Helper()
	s.kubectl(t, "", "wait", "--for=condition=muster.io/Sleeping", "pod", "-l", "app", "--timeout=2m")
	time.Sleep(500 * time.Millisecond)
}

// firstByte requests the Service from the node.
func (s sleeper) firstByte(t testing.TB) time.Duration {
	t.Helper()
	out := s.MustExec(t, "node1", "curl", "-sSf", "-m", "30", "-o", "/dev/null", "-w", "%{time_starttransfer}s", s.service)
	took, err := time.ParseDuration(strings.TrimSpace(out))
	if err != nil {
		t.Fatal(err)
	}
	return took
}

func TestConnectionWakesSleepingPod(t *testing.T) {
	s, kubectl := newSleeper(t, 1)
	s.awaitSleep(t)
	kubectl.Do(t, harness.Step{Args: "get pods", Want: `1/1\s+Sleeping\s+0\s`})
	kubectl.Do(t, harness.Step{Args: "top pods", Want: `web-\S+\s+0m\s+0Mi`})
	s.firstByte(t)
	kubectl.Do(t, harness.Step{Args: "logs deployment/web", Want: `(?s)(listening.*){2}`, Poll: true})
}
