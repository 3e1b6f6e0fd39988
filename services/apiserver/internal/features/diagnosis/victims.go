package diagnosis

import (
	"cmp"
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/rollout"
)

// impact is what the problems of a finished scan mean for workloads.
type impact struct {
	*scan
	unrecovered map[Victim]Impairment
	// impaired has the pods that do not work.
	impaired map[ref]impairedPod
	// drained has the workloads that lack pods only because of unavailable nodes, or recently did.
	drained map[Victim]drain
	// unavailable are the nodes that are cordoned or not ready.
	unavailable []*corev1.Node
}

type impairedPod struct {
	workload ref
	// nodes are the unavailable nodes of which the pod needs one.
	nodes []string
}

// assessImpact takes the drains that the last scan knew.
func assessImpact(s *scan, drained map[Victim]drain) *impact {
	x := &impact{
		scan:        s,
		unrecovered: map[Victim]Impairment{},
		impaired:    map[ref]impairedPod{},
		drained:     map[Victim]drain{},
		unavailable: s.unavailableNodes(),
	}
	for victim, d := range drained {
		if !s.past(d.last, drainMemory) {
			x.drained[victim] = d
		}
	}
	for _, sp := range s.spaces {
		x.assessPods(sp)
	}
	x.assessReplicas()
	x.assessJobs()
	x.assessCronJobs()
	for workload := range s.downForClients {
		x.unrecovered[workload.victim()] = Impairment{Down: true}
	}
	for workload := range s.failingRequests {
		if _, known := x.unrecovered[workload.victim()]; !known {
			x.unrecovered[workload.victim()] = Impairment{}
		}
	}
	return x
}

// markRisks runs rules whose problems keep no workload from working.
func (s *scan) markRisks(run func()) {
	before := maps.Clone(s.found)
	run()
	for id, p := range s.found {
		if before[id] == nil {
			p.risk = true
		}
	}
}

func (r ref) victim() Victim { return Victim{Kind: r.kind.name, Namespace: r.namespace, Name: r.name} }

// ref returns a reference without a resource for a workload of a custom kind.
func (v Victim) ref() ref {
	for _, k := range []kind{deployments, statefulSets, daemonSets, jobs, cronJobs, pods, replicaSets, argoRollouts} {
		if k.name == v.Kind {
			return ref{k, v.Namespace, v.Name}
		}
	}
	return ref{kind{name: v.Kind}, v.Namespace, v.Name}
}

// hasStatus reports whether a kind is a workload whose status says how it works. Other workloads are judged by their pods.
func (k kind) hasStatus() bool {
	return k == deployments || k == statefulSets || k == daemonSets || k == jobs || k == cronJobs
}

// victimsOf returns the sorted workloads among a problem's subject and affected objects.
func (x *impact) victimsOf(p *problem) []Victim {
	if p.risk {
		return nil
	}
	found := map[Victim]bool{}
	for _, r := range p.objects() {
		workload, ok := x.workloadBehind(r)
		if ok {
			found[workload.victim()] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b Victim) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
}

// objects returns the subject and the affected objects.
func (p *problem) objects() []ref {
	return slices.AppendSeq([]ref{p.subject}, maps.Keys(p.affected))
}

// workloadBehind returns the workload that an object is, or is a part of.
func (x *impact) workloadBehind(r ref) (workload ref, ok bool) {
	pod, impaired := x.impaired[r]
	if impaired {
		return pod.workload, true
	}
	if r.kind != pods && r.kind != jobs {
		return r, r.kind.hasStatus()
	}
	obj := lookUp(x.scan, r)
	if obj == nil {
		return r, false
	}
	if r.kind == pods {
		return x.workloadOf(obj), true
	}
	owner := metav1.GetControllerOfNoCopy(obj)
	if owner != nil && owner.Kind == cronJobs.name {
		return ref{cronJobs, r.namespace, owner.Name}, true
	}
	return r, true
}

// assessPods decodes only the pods that do not work.
func (x *impact) assessPods(sp *space) {
	needs := map[Victim][][]string{}
	unexplained := map[Victim]bool{}
	for i := range sp.pods.members {
		m := &sp.pods.members[i]
		if m.works() {
			continue
		}
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		workload := x.workloadOf(pod)
		victim := workload.victim()
		awaited := x.awaitedNodes(pod)
		x.impaired[pods.of(pod)] = impairedPod{workload: workload, nodes: awaited}
		if len(awaited) > 0 {
			needs[victim] = withGroup(needs[victim], awaited)
		} else if m.problem != nil {
			unexplained[victim] = true
		}
		replaced := pod.Status.Phase == corev1.PodFailed && workload.kind != pods
		if !workload.kind.hasStatus() && !replaced && pod.DeletionTimestamp == nil {
			ready := (&podRules{scan: x.scan}).readyPods(sp, workload)
			x.unrecovered[victim] = Impairment{Down: ready == 0}
		}
	}
	for victim, groups := range needs {
		x.drained[victim] = drain{nodes: groups, last: x.now}
	}
	for victim := range unexplained {
		delete(x.drained, victim)
	}
}

func (x *impact) assessReplicas() {
	for _, k := range []kind{deployments, statefulSets, daemonSets} {
		for item := range x.source.Items(k.resource, x.namespace) {
			health := item.Summary().Health
			if health == healthy || health == inactive {
				continue
			}
			obj := item.Object()
			progress := rollout.ProgressOf(obj)
			if progress.Desired > 0 && obj.GetDeletionTimestamp() == nil {
				x.unrecovered[k.of(obj).victim()] = Impairment{Down: progress.Ready == 0}
			}
		}
	}
}

// assessJobs counts a Job as recovered while a pod runs and none has failed.
func (x *impact) assessJobs() {
	for job := range each[batchv1.Job](x.scan, jobs, x.namespace, inactive) {
		down := ptr.Deref(job.Status.Ready, 0) == 0
		impaired := down || job.Status.Failed > 0
		if impaired && job.DeletionTimestamp == nil && !resultIsKnown(job) {
			x.unrecovered[jobs.of(job).victim()] = Impairment{Down: down}
		}
	}
}

// assessCronJobs includes a CronJob that runs, because only a success shows that it works.
func (x *impact) assessCronJobs() {
	for cron := range each[batchv1.CronJob](x.scan, cronJobs, x.namespace) {
		if ptr.Deref(cron.Spec.Suspend, false) || cron.DeletionTimestamp != nil {
			continue
		}
		scheduled := ptr.Deref(cron.Status.LastScheduleTime, metav1.Time{}).Time
		succeeded := ptr.Deref(cron.Status.LastSuccessfulTime, metav1.Time{}).Time
		if succeeded.Before(scheduled) {
			x.unrecovered[cronJobs.of(cron).victim()] = Impairment{Down: true, LastSuccess: succeeded}
		}
	}
}
