package localvolume

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

const moveWaiting = "The move is waiting: "

// move returns the next step of a move. busy is false if no move is requested or in progress.
func (d *decision) move() (steps []Step, busy bool) {
	wanted, conflict := d.requested()
	drain := wanted == "" && d.draining()
	if drain {
		wanted = model.AnyNode
	}
	if wanted == "" || wanted == d.host && !conflict {
		if wanted == "" && !d.moving() {
			return nil, false
		}
		return []Step{d.endMove(normal("MoveCanceled", "The volume stays on node %s", d.host), "")}, true
	}
	to, why := d.destination(wanted)
	if conflict {
		why = "the volumes of one pod have requests for different nodes"
	}
	switch {
	case why == "":
		return d.advance(to), true
	case drain && !d.moving():
		return d.report("The volume cannot leave its cordoned node: " + why), true
	}
	return []Step{d.failMove(why)}, true
}

func (d *decision) moving() bool { return d.some(func(v volume) bool { return v.Move != nil }) }

// requested returns the node that the annotations request, AnyNode or "".
func (d *decision) requested() (host string, conflict bool) {
	for _, v := range d.volumes {
		switch to := v.Annotations[model.AnnotationMoveTo]; {
		case host == "" || host == model.AnyNode:
			host = cmp.Or(to, host)
		case to != "" && to != model.AnyNode && to != host:
			conflict = true
		}
	}
	return host, conflict
}

// draining reports whether the group follows pods that were evicted from its cordoned node. Uncordoning the node
// cancels that move.
func (d *decision) draining() bool {
	return d.node != nil && d.node.Spec.Unschedulable && d.some(func(v volume) bool { return v.policy.MoveOnDrain }) && len(d.running()) == 0 &&
		(d.moving() || ready(d.node) && slices.ContainsFunc(d.Pods, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == "" }))
}

// running returns the pods on the primary that are not terminating.
func (d *decision) running() []*corev1.Pod {
	return slices.DeleteFunc(d.podsOn(d.host), func(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil })
}

// destination returns the target of the move, or why the move is not possible.
func (d *decision) destination(wanted string) (host, why string) {
	if why := d.immovable(); why != "" {
		return "", why
	}
	if wanted == model.AnyNode {
		// The current target and the standby already have data.
		for _, host := range []string{d.common(volume.target), d.standbyHost()} {
			if host != "" && d.unfitTarget(host) == "" {
				return host, ""
			}
		}
		return d.choose(d.unfitTarget, false)
	}
	if why := d.unfitTarget(wanted); why != "" {
		return "", "node " + wanted + " " + why
	}
	return wanted, ""
}

func (d *decision) immovable() string {
	if d.node == nil {
		return fmt.Sprintf("node %s has been deleted", d.host)
	}
	for _, v := range d.volumes {
		if v.lost() {
			return fmt.Sprintf("node %s has lost the data: %s. %s", d.host, model.DataLost(v.PersistentVolume), model.LossAdvice(v.PersistentVolume))
		}
	}
	if len(d.Held) > 0 {
		return d.Held[0].String()
	}
	for _, pod := range d.running() {
		if metav1.GetControllerOfNoCopy(pod) == nil {
			return fmt.Sprintf("no controller would recreate pod %s; delete the pod first", pod.Name)
		}
	}
	if d.some(volume.filling) {
		return "the volume is still waiting for its data"
	}
	for _, other := range d.cluster.On(d.host) {
		if source, _ := model.SourceOf(other); d.some(func(v volume) bool { return source.Volume != "" && v.Spec.CSI.VolumeHandle == source.Volume }) {
			return "the volume is being cloned"
		}
	}
	if other := d.sameHandle(d.host); other != "" {
		return fmt.Sprintf("PersistentVolume %s uses the same directory; set its reclaim policy to Retain and delete it first", other)
	}
	return ""
}

func (d *decision) advance(to string) []Step {
	switch {
	case !ready(d.node):
		return d.report(fmt.Sprintf("%snode %s is not Ready", moveWaiting, d.host))
	case d.common(volume.target) != to:
		if d.some(func(v volume) bool { return v.isFormer(to) }) {
			return d.report(fmt.Sprintf("%snode %s is removing its old copy", moveWaiting, to))
		}
		return []Step{d.write(normal("Moving", "Copying the volume from node %s to node %s", d.host, to), func(v *volume) {
			v.Move, v.Problem = &model.Move{To: to}, ""
		})}
	case !d.all(func(v volume) bool { return v.Move.Stopping }):
		s := d.write(normal("Moving", "Node %s has a first copy; stopping the volume's pods", to), func(v *volume) { v.Move.Stopping, v.Problem = true, "" })
		s.Calls, s.Evict, s.DryRun, s.Waiting = []Call{{Receives, to}, {Alive, d.host}}, d.running(), true, moveWaiting
		return []Step{s}
	case len(d.running()) > 0:
		// Waiting could last forever, because the budget may count an evicted pod whose replacement waits for the move.
		denied := d.failMove("a PodDisruptionBudget does not allow all pods of the volume to stop")
		return []Step{{Volumes: d.Volumes, Evict: d.running(), Waiting: moveWaiting, Otherwise: &denied}}
	case len(d.podsOn(d.host)) > 0:
		return nil
	}
	s := d.write(normal("Moved", "The volume has moved from node %s to node %s", d.host, to), func(v *volume) {
		swap := v.Standby == to && !d.node.Spec.Unschedulable
		v.handOver(to, false)
		if swap {
			v.Standby = d.host
		}
	})
	s.Calls, s.Waiting = []Call{{Seal, d.host}}, moveWaiting
	return []Step{s}
}

func (d *decision) failMove(why string) Step {
	return d.endMove(warning("MoveFailed", "%s%s", model.MoveFailed, why), model.MoveFailed+why)
}

func (d *decision) endMove(event *Event, problem string) Step {
	return d.write(event, func(v *volume) {
		delete(v.Annotations, model.AnnotationMoveTo)
		v.Move, v.Problem = nil, problem
	})
}
