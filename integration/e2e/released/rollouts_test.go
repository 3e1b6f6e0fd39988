//go:build long

package released_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// workload is the example shop, or a workload of testdata/gated.yaml.
type workload struct {
	kind string
	// replicas is the number of its pods, and minReady how many of them its strategy keeps ready.
	replicas, minReady int
}

// workloads are in the namespace "apps". Each name is also the label "app" of the pods.
var workloads = map[string]workload{
	"shop":                {"deployment", 2, 2},
	"bad":                 {"deployment", 2, 2},
	"checked":             {"statefulset", 2, 1},
	"restart-deployment":  {"deployment", 2, 2},
	"restart-statefulset": {"statefulset", 2, 1},
	"restart-daemonset":   {"daemonset", 1, 1},
}

var restarted = []string{"restart-deployment", "restart-statefulset", "restart-daemonset"}

var rolledBack = map[string]problem{
	"Deployment/bad": {"RolloutRolledBack/Deployment/apps/bad", degraded, "RolloutRolledBack", "The rollout of bad was rolled back", ""},
}

// rollouts are in progress until finish is called.
type rollouts struct {
	mixedCluster
	gates        string
	stopRequests []func()
	stopWatch    func()
}

// beginRollouts creates the workloads, changes them, and waits until each has a pod of its next version.
func (c mixedCluster) beginRollouts(client string) rollouts {
	r := rollouts{mixedCluster: c, gates: c.TempDir()}
	r.openGate("first")
	c.run("kubectl create namespace apps")
	c.run(`sed 's/20% 15s, //' "$ROOT/deploy/examples/rollouts/shop.yaml" >shop.yaml`)
	c.run(`sed 's|GATES|` + r.gates + `|' "$ROOT/integration/e2e/released/testdata/gated.yaml" >gated.yaml`)
	c.run(client + " apply --wait -n apps -f shop.yaml -f gated.yaml")
	// A change before the controller has recorded the configuration restarts nothing.
	c.await("echo records=$(kubectl get secrets -n apps -o name | grep -c restart-on-change).", fmt.Sprintf("records=%d.", len(restarted)))

	c.await("kubectl get ingress shop -n apps -o jsonpath='{.status.loadBalancer.ingress[0]}'", "ip")
	r.stopRequests = []func(){
		c.request(`kubectl get ingress shop -n apps -o jsonpath='{.status.loadBalancer.ingress[0].ip}'`),
		c.request(`kubectl get service shop -n apps -o jsonpath='{.spec.clusterIP}'`),
	}
	r.stopWatch = c.watchPods()

	c.run("kubectl set env -n apps deployment/shop statefulset/checked VERSION=second")
	c.run("kubectl set env -n apps deployment/bad VERSION=bad")
	c.run(`kubectl patch -n apps configmap settings -p '{"data": {"VERSION": "second"}}'`)
	c.await(client+" rollout status -n apps deployment/shop --watch=false", "AwaitingApproval")
	c.await("kubectl logs -n apps -l app=bad", "bad\n")
	c.await("kubectl logs -n apps -l app=checked", "second\n")
	for _, name := range restarted {
		c.await("kubectl logs -n apps -l app="+name, "second\n")
	}
	return r
}

// openGate lets the pods of a version start.
func (r rollouts) openGate(version string) {
	r.Helper()
	harness.WriteFile(r, filepath.Join(r.gates, version), "")
}

// finish lets the rollouts continue, and waits for their end. The first client promotes the canary.
func (r rollouts) finish(clients ...string) {
	r.openGate("second")
	r.openGate("bad")
	r.await(clients[0]+" rollout status -n apps deployment/shop --watch=false", "AwaitingApproval")
	r.run(clients[0] + " rollout promote -n apps deployment/shop")
	for _, client := range clients {
		r.run(client + " rollout status -n apps deployment/shop")
		r.run(client + " rollout status -n apps statefulset/checked")
		if out := r.run("! " + client + " rollout status -n apps deployment/bad"); !strings.Contains(out, "RolledBack") {
			r.Errorf("the bad version was not rolled back:\n%s", out)
		}
	}
	for _, name := range restarted {
		r.await("kubectl events -n apps --for "+workloads[name].kind+"/"+name, "RestartCompleted")
	}
	r.awaitVersions()
	for _, stop := range r.stopRequests {
		stop()
	}
	r.awaitProblems("apps", rolledBack)
}

// printVersions prints the version of each pod of a workload.
const printVersions = `echo versions: $(for pod in $(kubectl get pods -n apps -l app=%s -o name); do
	kubectl exec -n apps $pod -- sh -c 'echo $VERSION' || echo unknown
done).`

// awaitVersions waits until each workload has only pods of its final version.
func (r rollouts) awaitVersions() {
	r.Helper()
	for name, w := range workloads {
		version := "second"
		if name == "bad" {
			version = "first"
		}
		r.await(fmt.Sprintf(printVersions, name), "versions:"+strings.Repeat(" "+version, w.replicas)+".")
	}
}

// checkAndDelete checks that the results of the rollouts still hold, and deletes the workloads.
func (r rollouts) checkAndDelete() {
	r.awaitProblems("apps", rolledBack)
	r.awaitVersions()
	r.stopWatch()
	r.run("kubectl delete namespace apps")
}

// watchPods checks, until stop is called, that no deletion leaves a workload with too few ready pods, and that no pod is
// replaced twice. A pod that becomes unready is no error, because a busy machine can cause that.
func (c mixedCluster) watchPods() (stop func()) {
	client := c.cluster.dial(c.T)
	ctx, cancel := context.WithCancel(c.Context())
	var watching sync.WaitGroup
	stop = func() {
		cancel()
		watching.Wait()
	}
	c.Cleanup(stop)
	history := podHistory{}
	watching.Go(func() {
		for event, err := range sdk.Watch[*corev1.Pod](ctx, client, sdk.WatchOptions{Namespace: "apps", SendInitialEvents: true}).All() {
			if err == nil && event.Object != nil && event.Type != sdk.Bookmark {
				err = history.record(event.Object, event.Type == sdk.Deleted)
			}
			if err != nil && ctx.Err() == nil {
				c.Errorf("watch pods: %v", err)
			}
		}
	})
	return stop
}

// podHistory records, for each pod that a workload has ever had, whether the pod is ready.
type podHistory map[string]map[types.UID]bool

func (h podHistory) record(pod *corev1.Pod, deleted bool) error {
	name := pod.Labels["app"]
	if h[name] == nil {
		h[name] = map[types.UID]bool{}
	}
	pods := h[name]
	wasReady, known := pods[pod.UID]
	terminating := deleted || pod.DeletionTimestamp != nil
	pods[pod.UID] = !terminating && podstate.Ready(pod)

	ready := 0
	for _, isReady := range pods {
		if isReady {
			ready++
		}
	}
	w := workloads[name]
	if terminating && wasReady && ready < w.minReady {
		return fmt.Errorf("the deletion of %s leaves %d ready pods, want at least %d", pod.Name, ready, w.minReady)
	}
	if !known && len(pods) > 2*w.replicas {
		return fmt.Errorf("%s is pod number %d of a workload with %d replicas", pod.Name, len(pods), w.replicas)
	}
	return nil
}
