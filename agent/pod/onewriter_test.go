package pod_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/agent/runtime"
)

func (c *cluster) Pod(ctx context.Context, _, name string) (*corev1.Pod, error) {
	if err := c.respond(ctx); err != nil {
		return nil, err
	}
	if p := c.get(name); p != nil {
		return p, nil
	}
	return nil, apierrors.NewNotFound(corev1.Resource("pods"), name)
}

func (c *cluster) Controller(ctx context.Context, _ string, ref *metav1.OwnerReference) (metav1.Object, error) {
	if err := c.respond(ctx); err != nil {
		return nil, err
	}
	if stored, ok := c.workloads[ref.Name].(apiruntime.Object); ok {
		workload := stored.DeepCopyObject().(metav1.Object)
		workload.SetUID(types.UID(ref.Name))
		return workload, nil
	}
	if ref.Name == "deleted" {
		return nil, apierrors.NewNotFound(appsv1.Resource("replicasets"), ref.Name)
	}
	return nil, apierrors.NewForbidden(appsv1.Resource("replicasets"), ref.Name, errors.New("an old server"))
}

// drop deletes a pod without telling the agent.
func (c *cluster) drop(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pods, name)
}

func controlledBy(name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{Name: name, UID: types.UID(name), Controller: new(true)}}
}

var databases = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}

// deployment returns a Deployment with the ReplicaSets "owner" and "next".
func deployment(replicas int32, strategy appsv1.DeploymentStrategy) map[string]metav1.Object {
	set := &appsv1.ReplicaSet{OwnerReferences: controlledBy("db")}
	spec := appsv1.DeploymentSpec{Replicas: &replicas, Selector: databases, Strategy: strategy}
	return map[string]metav1.Object{"owner": set, "next": set, "db": &appsv1.Deployment{Spec: spec}}
}

func recreate() map[string]metav1.Object {
	return deployment(1, appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType})
}

func rolling(replicas int32, surge string) map[string]metav1.Object {
	update := &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.Parse(surge))}
	return deployment(replicas, appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: update})
}

// writer returns a pod that writes to a host path, and needs 20 seconds to stop.
func (r *rig) writer(name string) *corev1.Pod {
	p := simple(name, "linger", "20")
	p.Labels, p.OwnerReferences = map[string]string{"app": "db"}, controlledBy("owner")
	p.Spec.Volumes = []corev1.Volume{{Name: "data", HostPath: &corev1.HostPathVolumeSource{Path: r.dir + "/data"}}}
	p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	return p
}

// runs reports whether the runtime runs a container of the pod with a UID.
func (r *rig) runs(uid string) bool {
	p, err := r.runtime.Pod(r.t.Context(), uid)
	return err == nil && len(p.Containers) > 0 && p.Containers[0].State == runtime.Running
}

// handsOver checks that the new pod starts as soon as the old pod has stopped, and no sooner.
func (r *rig) handsOver(oldUID, newUID string) {
	r.t.Helper()
	synctest.Wait()
	if !r.runs(oldUID) {
		r.t.Fatal("the old pod has stopped too soon for this test")
	}
	for r.runs(oldUID) {
		if r.runs(newUID) {
			r.t.Fatal("both pods run")
		}
		r.after(100 * time.Millisecond)
	}
	if !r.runs(newUID) {
		r.t.Error("the old pod has stopped, but the new pod does not run")
	}
}

func TestWhichPodsWaitForAPredecessor(t *testing.T) {
	job := func(parallelism int32, parents ...metav1.OwnerReference) map[string]metav1.Object {
		meta := metav1.ObjectMeta{Name: "owner", OwnerReferences: parents}
		return map[string]metav1.Object{"owner": &batchv1.Job{ObjectMeta: meta, Spec: batchv1.JobSpec{Parallelism: &parallelism}}}
	}
	cronJob := metav1.OwnerReference{Kind: "CronJob", Controller: new(true)}
	ofJob := func(name string) func(*corev1.Pod) {
		return func(p *corev1.Pod) {
			p.Labels, p.OwnerReferences = nil, []metav1.OwnerReference{{Kind: "Job", Name: name, UID: "deleted", Controller: new(true)}}
		}
	}
	readOnly := func(p *corev1.Pod) { p.Spec.Containers[0].VolumeMounts[0].ReadOnly = true }
	ofDeleted := func(p *corev1.Pod) { p.Labels, p.OwnerReferences = nil, controlledBy("deleted") }
	stateful := func(p *corev1.Pod) {
		p.Labels, p.OwnerReferences = nil, controlledBy("set")
		p.OwnerReferences[0].Kind = "StatefulSet"
	}
	otherSet := func(p *corev1.Pod) { p.OwnerReferences = controlledBy("next") }
	for name, c := range map[string]struct {
		workloads map[string]metav1.Object
		old, new  func(*corev1.Pod)
		waits     bool
	}{
		"Recreate":                          {workloads: recreate(), waits: true},
		"another revision":                  {workloads: recreate(), new: otherSet, waits: true},
		"the new pod only reads":            {workloads: recreate(), new: readOnly, waits: true},
		"one replica without surge":         {workloads: rolling(1, "0%"), waits: true},
		"DaemonSet":                         {workloads: map[string]metav1.Object{"owner": &appsv1.DaemonSet{Spec: appsv1.DaemonSetSpec{Selector: databases}}}, waits: true},
		"Job":                               {workloads: job(1), old: ofJob("owner"), waits: true},
		"a CronJob's next run":              {workloads: job(1, cronJob), old: ofJob("earlier"), waits: true},
		"an old server":                     {waits: true},
		"an old server, another revision":   {new: otherSet, waits: true},
		"the new pod's workload is deleted": {workloads: recreate(), new: ofDeleted, waits: true},
		"a StatefulSet's successor":         {workloads: recreate(), old: stateful, waits: true},
		"ReplicaSet":                        {workloads: map[string]metav1.Object{"owner": &appsv1.ReplicaSet{Spec: appsv1.ReplicaSetSpec{Selector: databases}}}, waits: true},
		"a renamed workload":                {workloads: recreate(), old: ofDeleted, waits: true},
		"a StatefulSet takes over":          {old: ofDeleted, new: stateful, waits: true},
		"a bare pod's successor":            {workloads: recreate(), old: func(p *corev1.Pod) { p.Labels, p.OwnerReferences = nil, nil }, waits: true},

		"rolling update":             {workloads: rolling(1, "25%")},
		"two replicas without surge": {workloads: rolling(2, "0")},
		"two pods of a StatefulSet":  {old: stateful, new: stateful},
		"parallel Job":               {workloads: job(2), old: ofJob("owner")},
		"another Job":                {workloads: job(1), old: ofJob("other")},
		"a CronJob and a Deployment": {workloads: job(1, cronJob)},
		"the old pod only reads":     {workloads: recreate(), old: readOnly},
		"another workload":           {workloads: recreate(), old: func(p *corev1.Pod) { p.Labels["app"] = "web" }},
		"another namespace":          {workloads: recreate(), old: func(p *corev1.Pod) { p.Namespace = "other" }},
		"another path":               {workloads: recreate(), old: func(p *corev1.Pod) { p.Spec.Volumes[0].HostPath.Path += "2" }},
		"no controller":              {new: func(p *corev1.Pod) { p.OwnerReferences = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.workloads = c.workloads
				old, replacement := r.writer("old"), r.writer("new")
				if c.old != nil {
					c.old(old)
				}
				if c.new != nil {
					c.new(replacement)
				}
				r.apply(old)
				r.cluster.remove("old", 30)
				r.apply(replacement)
				if c.waits {
					r.handsOver("uid-old", "uid-new")
				} else if !r.runs("uid-old") || !r.runs("uid-new") {
					t.Errorf("want both pods to run: %+v", r.main("new").State)
				}
			})
		})
	}
}

func TestOneWriterOnEveryPath(t *testing.T) {
	for name, replace := range map[string]func(r *rig, replacement *corev1.Pod){
		"forced deletion": func(r *rig, replacement *corev1.Pod) {
			r.cluster.drop("old")
			r.manager.Remove("uid-old")
			r.apply(replacement)
		},
		"forced deletion in a StatefulSet": func(r *rig, replacement *corev1.Pod) {
			r.cluster.drop("old")
			r.manager.Remove("uid-old")
			replacement.Name, replacement.OwnerReferences = "old", nil
			r.apply(replacement)
		},
		"agent restart while the old pod stops": func(r *rig, replacement *corev1.Pod) {
			r.cluster.remove("old", 30)
			r.apply(replacement)
			r.end()
			r.start()
		},
		"deletion while the agent is down": func(r *rig, replacement *corev1.Pod) {
			r.end()
			r.cluster.drop("old")
			r.cluster.pods["new"] = replacement
			r.start()
		},
		"the new pod arrives before the deletion": func(r *rig, replacement *corev1.Pod) {
			r.cluster.drop("old")
			r.apply(replacement)
			r.manager.Remove("uid-old")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.workloads = recreate()
				r.apply(r.writer("old"))
				replace(r, r.writer("new"))
				r.handsOver("uid-old", "uid-new")
			})
		})
	}
}

func TestPodWaitsForAPredecessorThatIsNotDeletedYet(t *testing.T) {
	for name, abandon := range map[string]func(*corev1.Pod){
		"its ReplicaSet is deleted":  func(p *corev1.Pod) { p.OwnerReferences = controlledBy("deleted") },
		"its ReplicaSet is replaced": func(p *corev1.Pod) { p.OwnerReferences[0].UID = "former" },
		"it has lost its labels":     func(p *corev1.Pod) { p.Labels, p.OwnerReferences = nil, nil },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.workloads = recreate()
				generated := func(p *corev1.Pod) { p.GenerateName, p.OwnerReferences[0].Kind = "owner-", "ReplicaSet" }
				r.apply(with(with(r.writer("old"), generated), abandon))
				r.apply(with(r.writer("new"), generated))
				r.after(time.Minute)
				r.cluster.remove("old", 30)
				r.handsOver("uid-old", "uid-new")
			})
		})
	}
}

func TestReplicasOfRecreateRunTogether(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.workloads = recreate()
		r.apply(r.writer("a"))
		r.apply(r.writer("b"))
		if !r.runs("uid-a") || !r.runs("uid-b") {
			t.Errorf("want both pods to run: %+v", r.main("b").State)
		}
	})
}

func TestWaitingPodSaysWhy(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.workloads = recreate()
		r.apply(r.writer("old"))
		r.cluster.remove("old", 30)
		r.apply(r.writer("new"))
		waiting := r.main("new").State.Waiting
		if waiting == nil || waiting.Reason != "ContainerCreating" || !strings.Contains(waiting.Message, "previous pod old") {
			t.Errorf("the container waits with %+v", waiting)
		}
		if events := strings.Join(r.cluster.events, "\n"); strings.Count(events, "WaitingForPredecessor") != 1 {
			t.Errorf("want one event WaitingForPredecessor in:\n%s", events)
		}
	})
}

func TestPodWaitsIfItsWorkloadCannotBeRead(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.workloads = rolling(1, "1")
		r.apply(r.writer("old"))
		r.cluster.setDown(true)
		r.apply(r.writer("new"))
		r.after(time.Minute)
		if r.runs("uid-new") {
			t.Error("the pod started although its strategy is unknown")
		}
		r.cluster.setDown(false)
		r.after(time.Minute)
		if !r.runs("uid-new") {
			t.Error("the pod did not start after the outage")
		}
	})
}
