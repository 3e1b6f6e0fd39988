// Package localvolume chooses the standbys of local volumes, moves volumes between nodes, and promotes standbys.
// DESIGN.md explains why a volume never has two writers.
package localvolume

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Cluster is what Decide reads besides the group. Nodes are named by their hostname label.
type Cluster interface {
	// Node returns nil if no Node has the label.
	Node(host string) *corev1.Node
	// Nodes returns the Ready, schedulable nodes.
	Nodes() []*corev1.Node
	// Available returns the bytes of a node's disk that no volume or copy has claimed.
	Available(host string) int64
	// Lent returns the total size of the volumes that have an optional standby on a node.
	Lent(host string) int64
	// On returns the volumes whose primary is the node.
	On(host string) []*corev1.PersistentVolume
	// PodsOn returns the pods that are bound to a node.
	PodsOn(node *corev1.Node) []*corev1.Pod
	// Topologies returns the allowedTopologies of a StorageClass.
	Topologies(class string) []corev1.TopologySelectorTerm
}

// Method is a request to an agent.
type Method string

// The methods. Those without a comment are the RPCs of ReplicaService.
const (
	// Alive succeeds if the primary's agent responds, and has the data.
	Alive Method = "Alive"
	// HasCopy succeeds if the node has complete copies of the current epoch.
	HasCopy Method = "HasCopy"
	// Receives is HasCopy, but fails while the node's disk is too full to update the copies.
	Receives Method = "Receives"
	// Unused is Seal without the transfer.
	Unused   Method = "Unused"
	Seal     Method = "Seal"
	Fence    Method = "Fence"
	Activate Method = "Activate"
	Retire   Method = "Retire"
)

// Call is a request to the agent of a node about the volumes of a step.
type Call struct {
	Method Method
	Host   string
}

// Event is recorded for each volume of a step, and for its PVC.
type Event struct{ Type, Reason, Message string }

// Step is one transition. Its parts run in the order of the fields, and are retried until they succeed or Decide
// no longer returns the step.
type Step struct {
	// Volumes are the versions on which the step was decided.
	Volumes []*corev1.PersistentVolume
	Delay   time.Duration
	Calls   []Call
	// Evict lists pods to evict. With DryRun, the step only checks their disruption budgets.
	Evict  []*corev1.Pod
	DryRun bool
	// Stop lists pods to delete gracefully, regardless of their disruption budgets.
	Stop []*corev1.Pod
	// Write and Delete form one transaction, which fails if a volume has changed. Delete is forced.
	Write  []*corev1.PersistentVolume
	Delete []*corev1.Pod
	Event  *Event

	// Waiting, if set, is the reason of the volumes' problem while the step fails.
	Waiting model.ProblemReason
	// OnDenied replaces the step if an eviction is denied.
	OnDenied *Step
}

type decision struct {
	Group
	cluster Cluster
	now     time.Time
	volumes []volume
	// host is the primary, and node its Node or nil.
	host string
	node *corev1.Node
}

// Decide returns the steps that a group can take now. They run concurrently: the first to write makes the
// others obsolete.
func Decide(g Group, cluster Cluster, now time.Time) []Step {
	if !g.ByDefault && !slices.ContainsFunc(g.Volumes, managed) {
		return nil
	}
	d := &decision{Group: g, cluster: cluster, now: now, host: volumebinding.LocalHost(g.Volumes[0])}
	d.node = cluster.Node(d.host)
	for _, pv := range g.Volumes {
		d.volumes = append(d.volumes, decode(pv))
	}
	steps, busy := d.promotion()
	if !busy && d.some(volume.awaitsDeletion) {
		return d.release()
	}
	if !busy {
		steps, busy = d.move()
	}
	if !busy {
		steps = d.standby()
	}
	return append(steps, d.cleanUp()...)
}

func (d *decision) some(is func(volume) bool) bool { return slices.ContainsFunc(d.volumes, is) }

func (d *decision) all(is func(volume) bool) bool {
	return !d.some(func(v volume) bool { return !is(v) })
}

// common returns the value on which all volumes agree, or "".
func (d *decision) common(value func(volume) string) string {
	first := value(d.volumes[0])
	if d.all(func(v volume) bool { return value(v) == first }) {
		return first
	}
	return ""
}

func (d *decision) standbyHost() string { return d.common(func(v volume) string { return v.Standby }) }

func (d *decision) groupName() string {
	if len(d.volumes) == 1 {
		return ""
	}
	return d.volumes[0].Name
}

// write returns a step that applies a change to all volumes.
func (d *decision) write(event *Event, change func(*volume)) Step {
	s := Step{Volumes: d.Volumes, Event: event}
	for _, v := range d.volumes {
		s.Write = append(s.Write, v.edit(func(v *volume) {
			v.Group = d.groupName()
			change(v)
		}))
	}
	return s
}

// report returns the step that records a problem, unless the volumes already have it.
func (d *decision) report(p problem) []Step {
	if d.all(func(v volume) bool { return v.hasProblem(p) && v.Group == d.groupName() }) {
		return nil
	}
	if p.text == "" && !slices.ContainsFunc(d.Volumes, managed) {
		return nil // A group that uses no feature needs no name.
	}
	var event *Event
	isExpected := p.reason == model.ProblemNoStandby && !d.requestsStandby()
	if p.text != "" && !isExpected {
		event = warning("VolumeProblem", "%s", p.text)
	}
	s := d.write(event, func(v *volume) { v.setProblem(p) })
	s.Delay = time.Second // Two leaders with different views of a node would otherwise overwrite each other in a loop.
	return []Step{s}
}

// podsOn returns the group's pods that are bound to a node.
func (d *decision) podsOn(host string) []*corev1.Pod {
	name := host
	if node := d.cluster.Node(host); node != nil {
		name = node.Name
	}
	return slices.DeleteFunc(slices.Clone(d.Pods), func(pod *corev1.Pod) bool { return pod.Spec.NodeName != name })
}

// cleanUp activates the volumes of a new primary, and retires the former nodes.
func (d *decision) cleanUp() (steps []Step) {
	if !ready(d.node) || d.lost() {
		return nil
	}
	// A former node gives up its data only after the primary has confirmed that it has the volume.
	activate := Call{Activate, d.host}
	for _, v := range d.volumes {
		own := []*corev1.PersistentVolume{v.PersistentVolume}
		for _, f := range v.Former {
			s := Step{Volumes: own, Calls: []Call{activate}}
			node := d.cluster.Node(f.Node)
			if ready(node) {
				s.Calls = append(s.Calls, Call{Retire, f.Node})
			}
			nothingToRetire := node == nil && !f.Diverged
			if ready(node) || nothingToRetire {
				s.Write = append(s.Write, v.edit(func(v *volume) { v.removeFormer(f.Node) }))
			}
			steps = append(steps, s)
		}
	}
	return append(steps, d.deleteStrayPods()...)
}

// strayDelay slows down the deletions if a pod template names the wrong node.
const strayDelay = 5 * time.Second

// deleteStrayPods deletes the pods that the scheduler has bound to a former primary, having not yet seen the change. That
// node may already be retired. Writing the unchanged volumes makes the deletion conditional on their versions.
func (d *decision) deleteStrayPods() (steps []Step) {
	for _, pod := range d.Pods {
		node := pod.Spec.NodeName
		if node == "" || node == d.node.Name || d.all(func(v volume) bool { return v.Epoch == 0 }) {
			continue
		}
		onFormerNode := d.some(func(v volume) bool { return v.isFormer(node) })
		replaceable := pod.Status.Phase == corev1.PodPending && metav1.GetControllerOfNoCopy(pod) != nil
		if !onFormerNode && !replaceable {
			continue
		}
		steps = append(steps, Step{
			Volumes: d.Volumes,
			Delay:   strayDelay,
			Write:   d.Volumes,
			Delete:  []*corev1.Pod{pod},
			Event: warning("StrayPodDeleted", "Pod %s was deleted, because it was bound to node %s and the volume is on node %s",
				pod.Name, node, d.host),
		})
	}
	return steps
}

func ready(node *corev1.Node) bool {
	return node != nil && nodestate.Ready(node)
}

func readiness(node *corev1.Node) corev1.NodeCondition {
	return ptr.Deref(nodestate.Condition(node, corev1.NodeReady), corev1.NodeCondition{})
}

func normal(reason, format string, args ...any) *Event {
	return &Event{Type: corev1.EventTypeNormal, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func warning(reason, format string, args ...any) *Event {
	return &Event{Type: corev1.EventTypeWarning, Reason: reason, Message: fmt.Sprintf(format, args...)}
}
