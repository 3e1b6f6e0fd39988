package view

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/workload"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// expiryInterval is how often the record of outages and restarts drops its old entries.
const expiryInterval = 5 * time.Minute

// recordedWorkloads has the resource of each kind whose outages are recorded, except Pod.
var recordedWorkloads = map[string]string{
	"Deployment":  "deployments.apps",
	"StatefulSet": "statefulsets.apps",
	"DaemonSet":   "daemonsets.apps",
}

// Run records the outages of workloads and the restarts of containers until ctx ends. It works only when those change.
func (s *Service) Run(ctx context.Context) error {
	var watchers sync.WaitGroup
	for kind, resource := range recordedWorkloads {
		watchers.Go(func() { s.follow(ctx, kind, resource, s.observeWorkload) })
	}
	watchers.Go(func() { s.follow(ctx, "Pod", "pods", s.observePod) })
	for wait.Sleep(ctx, expiryInterval) {
		s.uptime.Expire(time.Now())
	}
	watchers.Wait()
	return nil
}

// follow calls observe with each change of a resource until ctx ends.
func (s *Service) follow(ctx context.Context, kind, resource string, observe func(uptime.Key, state.Event)) {
	for {
		watcher, err := s.config.Store.Watch(resource, "", "", s.config.Store.Revision())
		for err == nil && ctx.Err() == nil {
			var events []state.Event
			events, err = watcher.Next(ctx)
			for _, e := range events {
				entry := e.Entry
				if entry == nil {
					entry = e.Prev
				}
				observe(uptime.Key{Kind: kind, Namespace: entry.Key.Namespace, Name: entry.Key.Name}, e)
			}
		}
		s.uptime.Interrupt(kind)
		if !wait.Sleep(ctx, time.Second) {
			return
		}
	}
}

func (s *Service) observeWorkload(key uptime.Key, e state.Event) {
	before, oldTemplate := workloadState(key.Kind, e.Prev)
	after, template := workloadState(key.Kind, e.Entry)
	if before.Generation != after.Generation && !equality.Semantic.DeepEqual(oldTemplate, template) {
		s.uptime.TemplateChanged(key, time.Now())
	}
	s.uptime.Observe(key, before, after, time.Now())
}

// workloadState returns the state and the pod template of a workload. e may be nil.
func workloadState(kind string, e *state.Entry) (uptime.State, *corev1.PodTemplateSpec) {
	if e == nil {
		return uptime.State{}, nil
	}
	var deployment appsv1.Deployment
	var statefulSet appsv1.StatefulSet
	var daemonSet appsv1.DaemonSet
	switch {
	case kind == "Deployment" && deployment.Unmarshal(e.Value()) == nil:
		status := &deployment.Status
		return uptime.State{
			Wanted:     deployment.DeletionTimestamp == nil && ptr.Deref(deployment.Spec.Replicas, 1) > 0,
			Ready:      status.ReadyReplicas > 0,
			Updating:   status.ObservedGeneration < deployment.Generation || status.UpdatedReplicas < status.Replicas,
			Generation: deployment.Generation,
		}, &deployment.Spec.Template
	case kind == "StatefulSet" && statefulSet.Unmarshal(e.Value()) == nil:
		status := &statefulSet.Status
		return uptime.State{
			Wanted:     statefulSet.DeletionTimestamp == nil && ptr.Deref(statefulSet.Spec.Replicas, 1) > 0,
			Ready:      status.ReadyReplicas > 0,
			Updating:   status.ObservedGeneration < statefulSet.Generation || status.CurrentRevision != status.UpdateRevision,
			Generation: statefulSet.Generation,
		}, &statefulSet.Spec.Template
	case kind == "DaemonSet" && daemonSet.Unmarshal(e.Value()) == nil:
		status := &daemonSet.Status
		return uptime.State{
			Wanted:     daemonSet.DeletionTimestamp == nil && status.DesiredNumberScheduled > 0,
			Ready:      status.NumberReady > 0,
			Updating:   status.ObservedGeneration < daemonSet.Generation || status.UpdatedNumberScheduled < status.CurrentNumberScheduled,
			Generation: daemonSet.Generation,
		}, &daemonSet.Spec.Template
	}
	return uptime.State{}, nil
}

// podState returns the state of a pod that is its own workload. pod may be nil.
func podState(pod *corev1.Pod) uptime.State {
	if pod == nil {
		return uptime.State{}
	}
	if kind, _ := workload.Of(pod); kind != "Pod" { // A controller has adopted the pod.
		return uptime.State{}
	}
	return uptime.State{
		Wanted: podstate.Active(pod) && pod.Spec.RestartPolicy == corev1.RestartPolicyAlways,
		Ready:  podstate.Ready(pod),
	}
}

func (s *Service) observePod(key uptime.Key, e state.Event) {
	if e.Prev == nil { // A new pod has neither run nor been ready.
		return
	}
	if !isScheduled(e.Prev) && isScheduled(e.Entry) { // A binding starts and stops nothing.
		return
	}
	before, ok := outlinePod(e.Prev)
	if !ok || podstate.Terminal(before) {
		return
	}
	kind, name := workload.Of(before)
	if kind == "Job" || kind == "CronJob" {
		return
	}
	var after *corev1.Pod
	if e.Entry != nil {
		after, _ = outlinePod(e.Entry)
	}
	now := time.Now()
	owner := uptime.Key{Kind: kind, Namespace: key.Namespace, Name: name}
	if kind == key.Kind {
		owner = key
		s.uptime.Observe(key, podState(before), podState(after), now)
	}
	isActive := after != nil && podstate.Active(after)
	if isActive {
		// The earlier status may have a restart from before this server started.
		for _, status := range slices.Concat(podstate.Containers(before), podstate.Containers(after)) {
			s.uptime.ObserveContainer(key, &status, now)
		}
	}
	if kind != key.Kind && recordedWorkloads[kind] == "" {
		return
	}
	becameUnready := podstate.Ready(before) && (after == nil || !podstate.Ready(after))
	switch {
	case !podstate.Active(before):
		if becameUnready && kind != key.Kind { // A StatefulSet counts a terminating pod as ready until now.
			s.excusePodEnd(owner, before, e, now)
		}
	case !isActive:
		if !s.excusePodEnd(owner, before, e, now) {
			s.uptime.PodEnded(owner, before.CreationTimestamp.Time, now)
		}
	case stopsOnRequest(before, after):
		s.uptime.Disrupted(owner, uptime.Planned, now)
	case becameUnready:
		_, ready := s.nodeState(after.Spec.NodeName)
		if !ready || podstate.MarkedLost(after) || reboots(after) > reboots(before) {
			s.uptime.Disrupted(owner, uptime.NodeLost, now)
		}
	}
}

// excusePodEnd records the disruption for which a pod was deleted or has terminated, and reports whether there is one.
func (s *Service) excusePodEnd(owner uptime.Key, pod *corev1.Pod, e state.Event, now time.Time) bool {
	cordoned, ready := s.nodeState(pod.Spec.NodeName)
	switch {
	case cordoned:
		s.uptime.Disrupted(owner, uptime.Drained, now)
	case !ready:
		s.uptime.Disrupted(owner, uptime.NodeLost, now)
	case podstate.Ready(pod) && deletedForRestart(e):
		s.uptime.Disrupted(owner, uptime.Planned, now)
	default:
		return false
	}
	return true
}

// deletedForRestart reports whether an event shows the deletion of a pod whose configuration has changed. It decodes the whole
// pod, because an outline has no annotations.
func deletedForRestart(e state.Event) bool {
	var pod corev1.Pod
	if pod.Unmarshal(cmp.Or(e.Entry, e.Prev).Value()) != nil {
		return false
	}
	deleted := e.Entry == nil || pod.DeletionTimestamp != nil
	return deleted && configrestart.Marked(&pod)
}

// stopsOnRequest reports whether a user has just stopped one of a pod's containers.
func stopsOnRequest(before, after *corev1.Pod) bool {
	count := func(pod *corev1.Pod) (n int) {
		for _, status := range pod.Status.ContainerStatuses {
			if podstate.StoppedOnRequest(&status) {
				n++
			}
		}
		return n
	}
	return count(after) > count(before)
}

// reboots returns a number that rises when a reboot ends the containers of a pod.
func reboots(pod *corev1.Pod) (n int32) {
	for _, status := range pod.Status.ContainerStatuses {
		if !podstate.Rebooted(&status) {
			continue
		}
		n += status.RestartCount
		if status.State.Running == nil {
			n++
		}
	}
	return n
}

// nodeState reports a node that does not exist as ready, because it explains nothing.
func (s *Service) nodeState(name string) (cordoned, ready bool) {
	var node corev1.Node
	e, ok := s.config.Store.View().Get(state.Key{Resource: "nodes", Name: name})
	if !ok || node.Unmarshal(e.Value()) != nil {
		return false, true
	}
	condition := nodestate.Condition(&node, corev1.NodeReady)
	return node.Spec.Unschedulable, condition == nil || condition.Status == corev1.ConditionTrue
}
