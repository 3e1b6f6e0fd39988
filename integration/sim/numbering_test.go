package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// identities returns NUMBER=HOSTNAME for the ready pods of an app, without duplicates.
func identities(t *testing.T, c *sim.Cluster, app string) string {
	var found []string
	for _, pod := range must(c.Pods(t.Context(), app)) {
		if podstate.Serving(pod) {
			found = append(found, pod.Labels[dockercompat.Replica]+"="+numbering.HostnameOf(pod))
		}
	}
	slices.Sort(found)
	return strings.Join(slices.Compact(found), " ")
}

func expectIdentities(t *testing.T, c *sim.Cluster, app, want string) {
	t.Helper()
	time.Sleep(15 * time.Second)
	if got := identities(t, c, app); got != want {
		t.Fatalf("%s has the replicas %s, want %s", app, got, want)
	}
}

func TestReplicasKeepTheirNumbersAndHostnames(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		web := sim.Deployment("web", 2)
		web.Spec.MinReadySeconds = 1
		web.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(1)), MaxUnavailable: new(intstr.FromInt32(0))}
		sim.Create(c, web)
		c.Settled(30 * time.Second)
		old := must(c.Pods(t.Context(), "web"))
		scheme := numbering.Scheme{Prefix: "shop-web", Kept: []string{old[1].Name, old[0].Name}}
		c.Change("web", func(d *appsv1.Deployment) { d.Annotations = scheme.Annotations() })
		two := "1=" + old[1].Name + " 2=" + old[0].Name
		expectIdentities(t, c, "web", two)
		if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, "default", old[1].Name, sdk.DeleteOptions{}); err != nil {
			t.Fatalf("the pod has not outlasted the annotation: %v", err)
		}
		c.Change("web", sim.Scale(4))
		four := two + " 3=shop-web-3 4=shop-web-4"
		expectIdentities(t, c, "web", four)
		c.Change("web", sim.SetImage("whoami:2"))
		for range 300 {
			if got := identities(t, c, "web"); got != four {
				t.Fatalf("during the update, the ready replicas are %s", got)
			}
			time.Sleep(50 * time.Millisecond)
		}
		c.Settled(30 * time.Second)
		c.Change("web", sim.Scale(2))
		expectIdentities(t, c, "web", two)
	})
}

func TestJobsAndDaemonSetsHaveStableHostnames(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		task := sim.Deployment("task", 2)
		task.Annotations = map[string]string{dockercompat.ReplicaName: "shop-task"}
		task.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
		spec := batchv1.JobSpec{Completions: task.Spec.Replicas, Parallelism: task.Spec.Replicas, Template: task.Spec.Template}
		sim.Create(c, &batchv1.Job{ObjectMeta: task.ObjectMeta, Spec: spec})
		agent := sim.Deployment("agent", 1)
		agent.Annotations = map[string]string{dockercompat.ReplicaName: "shop-agent"}
		sim.Create(c, &appsv1.DaemonSet{ObjectMeta: agent.ObjectMeta, Spec: appsv1.DaemonSetSpec{Selector: agent.Spec.Selector, Template: agent.Spec.Template}})
		expectIdentities(t, c, "task", "1=shop-task-1 2=shop-task-2")
		expectIdentities(t, c, "agent", "=shop-agent-"+c.Nodes[0].Name)
		first := sdk.ListOptions{Namespace: "default", LabelSelector: dockercompat.Replica + "=1"}
		pod := must(sdk.List[*corev1.Pod](t.Context(), c.Client, first)).Items[0]
		if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, "default", pod.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		expectIdentities(t, c, "task", "1=shop-task-1 2=shop-task-2")
		withPods := sdk.DeleteOptions{Propagation: metav1.DeletePropagationBackground}
		if err := sdk.Delete[*batchv1.Job](t.Context(), c.Client, "default", "task", withPods); err != nil {
			t.Fatal(err)
		}
	})
}
