package localvolume

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/controllermanager/podgc"
)

// lossGrace lets a disk that is mounted late return before its volumes fail over.
const lossGrace = model.LeaseDuration

// promotion returns the steps of a promotion. busy is false if the group needs none.
func (d *decision) promotion() (steps []Step, busy bool) {
	standby := d.standbyHost()
	node := d.cluster.Node(standby)
	requested := d.some(func(v volume) bool { return v.Annotations[model.AnnotationPromote] != "" })
	if requested {
		if err := d.checkPromotable(standby); err != nil {
			return []Step{d.failPromotion(err)}, true
		}
	}
	if node == nil {
		return nil, false
	}
	automatic := d.automatic() && !node.Spec.Unschedulable && !d.some(volume.awaitsDeletion)
	switch {
	case ready(d.node) && d.lost() && (requested || automatic):
		steps = d.replaceLost(standby, requested)
	case ready(d.node):
		return nil, false
	case requested:
		steps = []Step{d.promote(standby, "an administrator requested the promotion", Call{HasCopy, standby})}
	case podgc.OutOfService(d.node) && d.hasRequestedStandby():
		steps = []Step{d.promote(standby, "node "+d.host+" is out of service", Call{HasCopy, standby})}
	case automatic && d.all(volume.leased):
		steps = []Step{d.promote(standby, "node "+d.host+" is not Ready and its lease has expired", Call{Fence, standby})}
	default:
		return nil, false
	}
	if len(d.Held) > 0 {
		if d.moving() {
			return nil, false // The move ends first.
		}
		return d.report(problemOf(model.ProblemPromotionWaiting, heldError(d.Held[0]))), true
	}
	return steps, true
}

// promote returns the step that makes the standby the primary, once the calls have proven that this is safe.
func (d *decision) promote(standby, cause string, proofs ...Call) Step {
	event := warning("Promoted", "The standby on node %s is now the primary, because %s. Writes that had not reached the standby are missing.",
		standby, cause)
	lost := d.lost()
	s := d.write(event, func(v *volume) {
		if lost && !slices.Contains(v.Lost, d.host) {
			v.Lost = append(v.Lost, d.host)
		}
		if v.awaitsDeletion() { // The new primary would delete the data.
			v.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
		}
		v.changePrimary(standby, true)
	})
	s.Calls = proofs
	s.Delete = d.podsOn(d.host)
	s.Waiting = model.ProblemPromotionWaiting
	return s
}

// replaceLost promotes the standby of a Ready primary that has lost data. The pods may still run, so they are stopped
// as in a move. Pods that hang on the disk never stop, but lose their network if they have a lease.
func (d *decision) replaceLost(standby string, requested bool) []Step {
	cause := "node " + d.host + " has lost the data"
	var s Step
	switch {
	case !d.all(func(v volume) bool { return v.target() == standby && v.Move.Stopping }):
		event := warning("Promoting", "Stopping the volume's pods, because %s", cause)
		s = d.write(event, func(v *volume) {
			v.Move = &model.Move{To: standby, Stopping: true}
			v.clearProblem()
		})
		s.Calls = []Call{{HasCopy, standby}}
		s.Waiting = model.ProblemPromotionWaiting
		if !requested {
			s.Delay = lossGrace
		}
	case len(d.running()) > 0:
		s = Step{Volumes: d.Volumes, Stop: d.running(), Waiting: model.ProblemPromotionWaiting}
	default:
		s = d.promote(standby, cause, Call{Unused, d.host}, Call{HasCopy, standby})
	}
	if !d.all(volume.leased) {
		return []Step{s}
	}
	fence := d.promote(standby, cause+" and its lease has expired", Call{Fence, standby})
	fence.Waiting = "" // Two steps would overwrite each other's problem.
	return []Step{s, fence}
}

// failPromotion removes the request. It would otherwise apply at a later failure, which no administrator has confirmed.
func (d *decision) failPromotion(err error) Step {
	p := problemOf(model.ProblemPromotionFailed, err)
	return d.write(warning("PromotionFailed", "%s", p.text), func(v *volume) {
		delete(v.Annotations, model.AnnotationPromote)
		v.setProblem(p)
		if v.Annotations[model.AnnotationMoveTo] == "" {
			v.Move = nil // Canceling it in a later step would clear the problem.
		}
	})
}

// checkPromotable returns why a requested promotion is rejected.
func (d *decision) checkPromotable(standby string) error {
	confirmedOff := false
	for _, v := range d.volumes {
		epoch, onlyLost := strings.CutPrefix(v.Annotations[model.AnnotationPromote], model.PromoteLost)
		if epoch == "" {
			continue
		}
		if epoch != strconv.FormatInt(v.Epoch, 10) {
			return fmt.Errorf("the request is for epoch %s, but the volume is in epoch %d", epoch, v.Epoch)
		}
		if !onlyLost {
			confirmedOff = true
		}
	}
	switch {
	case ready(d.node) && !d.lost():
		return fmt.Errorf("node %s is Ready and reports no lost data; use `muster volume move`, which loses no writes, "+
			"or turn the node off first", d.host)
	case !ready(d.node) && !confirmedOff:
		return fmt.Errorf("node %s is no longer Ready, and may still run the pods; turn the node off, and promote the standby again", d.host)
	case standby == "":
		return errors.New("the volume, or another volume of its pods, has no standby")
	case d.cluster.Node(standby) == nil:
		return fmt.Errorf("the standby's node %s has been deleted", standby)
	case len(d.Held) > 0:
		return heldError(d.Held[0])
	}
	return nil
}

// hasRequestedStandby reports whether the out-of-service taint may promote the standby. Fencing tools set the taint on a
// node that only reboots, and Kubernetes then keeps a local volume's data, so a user must have opted in.
func (d *decision) hasRequestedStandby() bool { return d.requestsStandby() && !d.some(volume.optional) }

// promotionAdvice explains why the pods wait for a primary that is not Ready.
func (d *decision) promotionAdvice() problem {
	if podgc.OutOfService(d.node) {
		return problemf(model.ProblemPrimaryNotReady, "Node %s is out of service, and the taint promotes only requested standbys. "+
			"Wait for the node, or give up the latest writes with `muster volume promote pv/%s`", d.host, d.volumes[0].Name)
	}
	return problemf(model.ProblemPrimaryNotReady, "Node %s is not Ready. If the node is off, promote the standby with `muster volume promote`", d.host)
}

// automatic reports whether every volume has opted in to losing recent writes.
func (d *decision) automatic() bool { return d.all(func(v volume) bool { return v.policy.Automatic }) }

// lost reports whether the primary has lost the data of some volume.
func (d *decision) lost() bool { return d.some(volume.lost) }
