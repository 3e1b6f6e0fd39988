package localvolume

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

// move returns the next step of a move. busy is false if no move is requested or in progress.
func (d *decision) move() (steps []Step, busy bool) {
	wanted, conflict := d.requested()
	drain := wanted == "" && d.draining()
	if drain {
		wanted = model.AnyNode
	}
	if wanted == "" && !d.moving() {
		return nil, false
	}
	alreadyThere := wanted == d.host && !conflict
	if wanted == "" || alreadyThere {
		return []Step{d.endMove(normal("MoveCanceled", "The volume stays on node %s", d.host), problem{})}, true
	}
	to, err := d.destination(wanted)
	if conflict {
		err = errors.New("the volumes of one pod have requests for different nodes")
	}
	switch {
	case err == nil:
		return d.advance(to), true
	case drain && !d.moving():
		return d.report(problemOf(model.ProblemDrainBlocked, err)), true
	}
	return []Step{d.failMove(err)}, true
}

func (d *decision) moving() bool { return d.some(func(v volume) bool { return v.Move != nil }) }

// requested returns the node that the annotations request, AnyNode or "".
func (d *decision) requested() (host string, conflict bool) {
	for _, v := range d.volumes {
		to := v.Annotations[model.AnnotationMoveTo]
		switch {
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
	cordoned := d.node != nil && d.node.Spec.Unschedulable
	followsPods := d.some(func(v volume) bool { return v.policy.MoveOnDrain })
	if !cordoned || !followsPods || len(d.running()) > 0 {
		return false
	}
	if d.moving() {
		return true
	}
	unscheduled := slices.ContainsFunc(d.Pods, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == "" })
	return ready(d.node) && unscheduled
}

// running returns the pods on the primary that are not terminating.
func (d *decision) running() []*corev1.Pod {
	return slices.DeleteFunc(d.podsOn(d.host), func(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil })
}

// destination returns the target of the move, or why the move is not possible.
func (d *decision) destination(wanted string) (string, error) {
	if err := d.checkMovable(); err != nil {
		return "", err
	}
	if wanted == model.AnyNode {
		// The current target and the standby already have data.
		for _, host := range []string{d.common(volume.target), d.standbyHost()} {
			if host != "" && d.unfitTarget(host) == "" {
				return host, nil
			}
		}
		host, why := d.choose(d.unfitTarget, false)
		if why != "" {
			return "", errors.New(why)
		}
		return host, nil
	}
	if why := d.unfitTarget(wanted); why != "" {
		return "", fmt.Errorf("node %s %s", wanted, why)
	}
	return wanted, nil
}

func (d *decision) checkMovable() error {
	if d.node == nil {
		return fmt.Errorf("node %s has been deleted", d.host)
	}
	for _, v := range d.volumes {
		if v.lost() {
			return model.CauseDataLost(v.Name).Errorf("node %s has lost the data: %s. %s",
				d.host, model.DataLost(v.PersistentVolume), model.LossAdvice(v.PersistentVolume))
		}
	}
	if len(d.Held) > 0 {
		return heldError(d.Held[0])
	}
	for _, pod := range d.running() {
		if metav1.GetControllerOfNoCopy(pod) == nil {
			return fmt.Errorf("no controller would recreate pod %s; delete the pod first", pod.Name)
		}
	}
	if d.some(volume.awaitsData) {
		return errors.New("the volume is still waiting for its data")
	}
	for _, other := range d.cluster.On(d.host) {
		source, _ := model.SourceOf(other)
		if source.Volume != "" && d.some(func(v volume) bool { return v.Spec.CSI.VolumeHandle == source.Volume }) {
			return errors.New("the volume is being cloned")
		}
	}
	if other := d.sameHandle(d.host); other != "" {
		return fmt.Errorf("PersistentVolume %s uses the same directory; set its reclaim policy to Retain and delete it first", other)
	}
	return nil
}

// advance returns the step for the current phase of a move.
func (d *decision) advance(to string) []Step {
	switch {
	case !ready(d.node):
		return d.report(problemOf(model.ProblemMoveWaiting, fmt.Errorf("node %s is not Ready", d.host)))
	case d.common(volume.target) != to:
		return d.startMove(to)
	case !d.all(func(v volume) bool { return v.Move.Stopping }):
		return []Step{d.markStopping(to)}
	case len(d.running()) > 0:
		return []Step{d.evictPods()}
	case len(d.podsOn(d.host)) > 0: // The pods are terminating.
		return nil
	}
	return []Step{d.finishMove(to)}
}

func (d *decision) startMove(to string) []Step {
	if d.some(func(v volume) bool { return v.isFormer(to) }) {
		return d.report(problemOf(model.ProblemMoveWaiting, fmt.Errorf("node %s is removing its old copy", to)))
	}
	event := normal("Moving", "Copying the volume from node %s to node %s", d.host, to)
	s := d.write(event, func(v *volume) {
		v.Move = &model.Move{To: to}
		v.clearProblem()
	})
	return []Step{s}
}

// markStopping keeps new pods from starting, once the target has a copy and the running pods may be evicted.
func (d *decision) markStopping(to string) Step {
	event := normal("Moving", "Node %s has a first copy; stopping the volume's pods", to)
	s := d.write(event, func(v *volume) {
		v.Move.Stopping = true
		v.clearProblem()
	})
	s.Calls = []Call{{Receives, to}, {Alive, d.host}}
	s.Evict = d.running()
	s.DryRun = true
	s.Waiting = model.ProblemMoveWaiting
	return s
}

func (d *decision) evictPods() Step {
	// Waiting could last forever, because the budget may count an evicted pod whose replacement waits for the move.
	denied := d.failMove(errors.New("a PodDisruptionBudget does not allow all pods of the volume to stop"))
	return Step{Volumes: d.Volumes, Evict: d.running(), Waiting: model.ProblemMoveWaiting, OnDenied: &denied}
}

func (d *decision) finishMove(to string) Step {
	event := normal("Moved", "The volume has moved from node %s to node %s", d.host, to)
	s := d.write(event, func(v *volume) {
		swapRoles := v.Standby == to && !d.node.Spec.Unschedulable
		v.changePrimary(to, false)
		if swapRoles {
			v.Standby = d.host
		}
	})
	s.Calls = []Call{{Seal, d.host}}
	s.Waiting = model.ProblemMoveWaiting
	return s
}

func (d *decision) failMove(err error) Step {
	p := problemOf(model.ProblemMoveFailed, err)
	return d.endMove(warning("MoveFailed", "%s", p.text), p)
}

func (d *decision) endMove(event *Event, p problem) Step {
	return d.write(event, func(v *volume) {
		delete(v.Annotations, model.AnnotationMoveTo)
		v.Move = nil
		v.setProblem(p)
	})
}
