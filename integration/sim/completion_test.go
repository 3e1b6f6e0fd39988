package sim_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

// seedTask returns a Deployment whose container exits with code 0, and stays completed.
func seedTask() *appsv1.Deployment {
	d := sim.Deployment("seed", 1)
	d.Spec.Template.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
	d.Spec.Template.Spec.Containers[0].Command = []string{"exit", "0"}
	d.Spec.Template.Spec.Containers[0].RestartPolicy = new(corev1.ContainerRestartPolicyOnFailure)
	return d
}

// expectSeeds checks in how many pods the first container has completed, and in how many of those it really ran.
func expectSeeds(t *testing.T, c *sim.Cluster, after string, completed, ran int) {
	t.Helper()
	time.Sleep(3 * time.Second)
	pods := must(c.Pods(t.Context(), "seed"))
	started := 0
	for _, pod := range pods {
		if len(pod.Status.ContainerStatuses) == 0 || pod.Status.ContainerStatuses[0].State.Terminated == nil {
			t.Fatalf("after %s, pod %s has not completed: %v", after, pod.Name, pod.Status)
		}
		if pod.Status.ContainerStatuses[0].State.Terminated.ContainerID != "" {
			started++
		}
	}
	if len(pods) != completed || started != ran {
		t.Fatalf("after %s, %d of %d pods ran, want %d of %d", after, started, len(pods), ran, completed)
	}
}

func deleteSeeds(t *testing.T, c *sim.Cluster) {
	t.Helper()
	for _, pod := range must(c.Pods(t.Context(), "seed")) {
		if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, pod.Namespace, pod.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFinishedDeploymentRunsOnlyNewWork(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		sim.Create(c, seedTask())
		expectSeeds(t, c, "the creation", 1, 1)
		deleteSeeds(t, c)
		expectSeeds(t, c, "a deletion", 1, 0)
		restart := func(d *appsv1.Deployment) { d.Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] = "now" }
		for _, step := range []struct {
			name           string
			change         func(*appsv1.Deployment)
			completed, ran int
		}{
			{"a restart", restart, 1, 0},
			{"an update", sim.SetImage("whoami:2"), 1, 1},
			{"a rollback", sim.SetImage("whoami:1"), 1, 0},
			{"a replacement of the annotations", func(d *appsv1.Deployment) { d.Annotations = nil }, 1, 0},
			{"scaling to zero", sim.Scale(0), 0, 0},
			{"scaling up", sim.Scale(3), 3, 2},
		} {
			c.Change("seed", step.change)
			expectSeeds(t, c, step.name, step.completed, step.ran)
		}
		deleteSeeds(t, c)
		expectSeeds(t, c, "the deletion of all replicas", 3, 0)
		if d := must(sdk.Get[*appsv1.Deployment](t.Context(), c.Client, "default", "seed")); d.Status.AvailableReplicas != 3 {
			t.Errorf("status: %+v", d.Status)
		}
	})
}

func TestFinishedDaemonSetDoesNotRunAgain(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		d := seedTask()
		sim.Create(c, &appsv1.DaemonSet{ObjectMeta: d.ObjectMeta, Spec: appsv1.DaemonSetSpec{Selector: d.Spec.Selector, Template: d.Spec.Template}})
		expectSeeds(t, c, "the creation", 2, 2)
		for range 2 {
			deleteSeeds(t, c)
			expectSeeds(t, c, "a deletion", 2, 0)
		}
		if set := must(sdk.Get[*appsv1.DaemonSet](t.Context(), c.Client, "default", "seed")); set.Status.NumberAvailable != 2 {
			t.Errorf("status: %+v", set.Status)
		}
	})
}

func TestFinishedContainerOfARunningPodDoesNotRunAgain(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		d := seedTask()
		spec := &d.Spec.Template.Spec
		routes := corev1.Container{Name: "routes", Image: "whoami:1", Command: []string{"exit", "0"}, RestartPolicy: spec.Containers[0].RestartPolicy}
		spec.Containers = append(spec.Containers, routes, corev1.Container{Name: "server", Image: "whoami:1"})
		spec.InitContainers = []corev1.Container{{Name: "init", Image: "whoami:1", Command: []string{"exit", "0"}}}
		spec.Volumes = []corev1.Volume{sharedVolume(t, c)}
		spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
		sim.Create(c, d)
		expectSeeds(t, c, "the creation", 1, 1)
		for range 2 {
			deleteSeeds(t, c)
			expectSeeds(t, c, "a deletion", 1, 0)
		}
		status := must(c.Pods(t.Context(), "seed"))[0].Status
		for _, other := range slices.Concat(status.InitContainerStatuses, status.ContainerStatuses[1:]) {
			if exit := other.State.Terminated; other.State.Running == nil && (exit == nil || exit.ContainerID == "") {
				t.Errorf("container %s did not start: %v", other.Name, other.State)
			}
		}
	})
}
