//go:build long

package observability_test

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
)

// The example's workers scale from 0 to 5 and back on the length of a queue, which is also recorded.
func TestWorkersScaleOnQueueLength(t *testing.T) {
	t.Parallel()
	c, kubectl := sharedCluster(t)
	replicas := func(want string) {
		t.Helper()
		kubectl.Do(t, harness.Step{Args: "-n queue get deployment worker -o jsonpath={.spec.replicas}", Want: "^" + want + `\s*$`, Poll: true})
	}
	kubectl.Do(t, harness.Step{Args: "create namespace queue", Want: "created"})
	kubectl.Do(t, harness.Step{Args: "-n queue apply -f " + filepath.Join(harness.Root(), "deploy/examples/queue/queue.yaml"), Want: "created"})
	replicas("0")
	kubectl.Do(t, harness.Step{Args: "-n queue wait --for=condition=ScaledToZero hpa/worker", Want: "condition met"})

	kubectl.Do(t, harness.Step{Args: "create --raw /api/v1/namespaces/queue/services/queue:80/proxy/add?jobs=100 -f /dev/null", Want: "100 jobs are waiting"})
	step := time.Now()
	replicas("5")
	t.Logf("load step until 5 replicas: %s", time.Since(step).Round(100*time.Millisecond))
	kubectl.Do(t, harness.Step{Args: "-n queue get deployment worker -o jsonpath={.status.readyReplicas}", Want: `^5\s*$`, Poll: true})
	t.Logf("load step until 5 ready pods: %s", time.Since(step).Round(100*time.Millisecond))

	awaitSamples(t, c.Kubeconfig(), `max_over_time(queue_length{namespace="queue",workload="queue"}[5m]) > 0`)
	kubectl.Do(t, harness.Step{Args: "get --raw /apis/external.metrics.k8s.io/v1beta1/namespaces/kube-public/queue_length", Want: "there are no pods", Fails: true})
	replicas("0")
	kubectl.Do(t, harness.Step{Args: "get --raw /apis/external.metrics.k8s.io/v1beta1/namespaces/queue/queue_length", Want: `"value": ?"0"`})
}

const scaledByIngress = `
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: site}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: site}
  minReplicas: 0
  maxReplicas: 2
  metrics:
  - type: Object
    object:
      describedObject: {apiVersion: networking.k8s.io/v1, kind: Ingress, name: site}
      metric: {name: requests-per-second}
      target: {type: AverageValue, averageValue: "2"}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 0}
`

// A workload without pods scales up on the requests that its Ingress receives. A user of another namespace
// cannot read the rate, even through an Ingress of the same name.
func TestScaleOnIngressRequests(t *testing.T) {
	t.Parallel()
	c, kubectl := sharedCluster(t)
	for _, namespace := range []string{"requests", "requests-other"} {
		kubectl.Output(t, "create", "namespace", namespace)
		kubectl.Output(t, "-n", namespace, "create", "deployment", "site", "--image=jwilder/whoami")
		kubectl.Output(t, "-n", namespace, "expose", "deployment", "site", "--port=8000")
		kubectl.Output(t, "-n", namespace, "create", "ingress", "site", "--rule="+namespace+".example.com/*=site:8000")
		kubectl.Do(t, harness.Step{Args: "-n " + namespace + " apply -f -", Stdin: scaledByIngress, Want: "created"})
	}
	for _, namespace := range []string{"requests", "requests-other"} {
		kubectl.Output(t, "-n", namespace, "wait", "--for=condition=ScaledToZero", "hpa/site")
	}
	kubectl.Output(t, "-n", "requests", "wait", "--for=jsonpath={.status.loadBalancer.ingress[0].ip}", "ingress/site")
	ip := strings.TrimSpace(kubectl.Output(t, "-n", "requests", "get", "ingress", "site", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"))

	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	step := time.Now()
	load.Go(func() {
		client := &http.Client{Transport: &http.Transport{}, Timeout: 2 * time.Second}
		for ctx.Err() == nil {
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+ip, nil)
			request.Host = "requests.example.com"
			if response, err := client.Do(request); err == nil {
				_ = response.Body.Close()
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	kubectl.Output(t, "-n", "requests", "wait", "--for=jsonpath={.spec.replicas}=2", "deployment/site")
	t.Logf("load step until 2 replicas: %s", time.Since(step).Round(100*time.Millisecond))

	other := harness.KubectlAs(namespaceUser(t, c, "requests-other", "cluster-admin"))
	rate := func(namespace string) string {
		return "get --raw /apis/custom.metrics.k8s.io/v1beta2/namespaces/" + namespace + "/ingresses.networking.k8s.io/site/requests-per-second"
	}
	other.Do(t, harness.Step{Args: rate("requests-other"), Want: `"value": ?"0"`, Poll: true})
	other.Do(t, harness.Step{Args: rate("requests"), Want: "Forbidden", Fails: true})
	stop()
	kubectl.Output(t, "-n", "requests", "wait", "--for=jsonpath={.spec.replicas}=0", "deployment/site")
}
