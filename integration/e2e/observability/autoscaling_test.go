//go:build long

package observability_test

import (
	"path/filepath"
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
