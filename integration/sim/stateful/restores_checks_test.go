package stateful_test

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// The outcomes of restores that a long run must reach.
const (
	succeeded          = "a restore succeeds"
	reversed           = "a restore is reversed"
	repeated           = "a restore is repeated"
	cancelled          = "a restore is cancelled"
	clientKilled       = "a client is killed"
	failureReported    = "a client reports a failure"
	repeatedAfterFault = "a restore is repeated after a fault"
	abandoned          = "a stopped workload is left to the servers"
)

var restoreOutcomes = []string{succeeded, reversed, repeated, cancelled, clientKilled, failureReported, repeatedAfterFault, abandoned}

// restorePatience exceeds the time for which the servers keep the workloads of a killed client stopped.
const restorePatience = 12 * time.Minute

func (a *tenant) await(problem string, done func() bool) {
	for began := time.Now(); !a.failed() && !done(); time.Sleep(max(pause, time.Since(began)/8)) {
		if time.Since(began) > restorePatience {
			a.stall(problem)
		}
	}
}

// stall logs what may explain a lack of progress.
func (a *tenant) stall(problem string) {
	for _, e := range listIn[*corev1.Event](a) {
		if e.Type == corev1.EventTypeWarning {
			a.log("event of %s at %s: %s", e.InvolvedObject.Name, e.LastTimestamp.Format("04:05"), e.Message)
		}
	}
	for _, c := range listIn[*corev1.PersistentVolumeClaim](a) {
		a.log("PVC %s is %s: %s", c.Name, c.Status.Phase, c.Annotations[localvolume.AnnotationRestoring])
	}
	for _, p := range listIn[*corev1.Pod](a) {
		a.log("pod %s on %q is %s, deleted at %v: %v", p.Name, p.Spec.NodeName, p.Status.Phase, p.DeletionTimestamp, p.Status.Conditions)
	}
	for name, pv := range a.volumes() {
		a.log("volume of %s: %v", name, pv.Annotations)
	}
	a.violate("progress", "%s", problem)
}

func (a *tenant) awaitPods() {
	a.await("the application does not run", func() (isServing bool) {
		pods := listIn[*corev1.Pod](a)
		a.locked(func() { isServing = a.isServing() })
		isUnready := func(p *corev1.Pod) bool { return !sim.IsReady(p) || p.DeletionTimestamp != nil }
		return isServing && len(pods) == len(a.workloads) && !slices.ContainsFunc(pods, isUnready)
	})
}

func (a *tenant) hasStandbys() bool {
	return !slices.ContainsFunc(listIn[*corev1.PersistentVolumeClaim](a), func(c *corev1.PersistentVolumeClaim) bool {
		hasCopy := slices.ContainsFunc(c.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
			return c.Type == localvolume.ConditionStandby && c.Status == corev1.ConditionTrue
		})
		return slices.Contains(volumeNames[:], c.Name) && !hasCopy
	})
}

// conclude checks a restore that has ended. If the servers have accepted a restore and report no failure, it must be complete.
func (a *tenant) conclude(run *restoreRun) {
	a.awaitPods()
	var result attempt
	a.locked(func() {
		a.endAttempts()
		result = *run.attempt
	})
	a.checkIdentity(run.volumes)
	switch {
	case run.err == nil && result.failure != "":
		a.violate("restored", "the command reports success, but the servers report: %s", result.failure)
	case result.failure != "", run.err != nil && result.id == "":
	case result.lost:
		if result.id != "" && !run.killed && !strings.Contains(run.output, "A failover before then loses the restore") {
			a.violate("restored", "the plan does not warn of a failover")
		}
	case !result.isComplete():
		a.violate("restored", "the restore reports no failure, but only %q has arrived", result.arrived)
	case !result.isConsistent() && !run.moment.GetInconsistent():
		a.violate("restored", "%q is not from one instant", result.arrived)
	default:
		a.reach(succeeded)
		a.reach("restore of " + run.moment.GetOccasion().String())
		a.checkReversible(run, result.id)
	}
}

func (a *tenant) checkIdentity(before map[string]*corev1.PersistentVolume) {
	now := a.volumes()
	for name, was := range before {
		switch pv := now[name]; {
		case pv == nil || pv.UID != was.UID:
			a.violate("identity", "PVC %s has lost its PersistentVolume %s", name, was.Name)
		case pv.Annotations[localvolume.AnnotationHeld] != "":
			a.violate("leftovers", "the volume of PVC %s is still held", name)
		}
	}
}

// checkReversible requires the restore point with the former state. A later restore of that point checks its data.
func (a *tenant) checkReversible(run *restoreRun, id string) {
	if len(run.volumes) == 0 {
		return
	}
	if run.err == nil && !strings.Contains(run.output, " --at "+id+"\n") {
		a.violate("reversible", "the command does not print the reversal %q", id)
	}
	a.await("the former state is no restore point", func() bool {
		return a.mayLackTrash || len(a.moment(id).GetPoints()) == len(run.moment.GetPoints())
	})
}

func (a *tenant) checkEnd() {
	a.write()
	a.awaitPods()
	a.checkIdentity(a.volumes())
	a.await("a volume has no standby", a.hasStandbys)
	a.await("a standby lacks the data", a.standbysMatch)
	a.write()
	a.checkCopies()
}

func (a *tenant) standbysMatch() bool {
	var live contents
	a.locked(func() { live = a.live })
	for name, pv := range a.volumes() {
		dir := filepath.Dir(pv.Annotations[localvolume.AnnotationPath])
		dir = strings.Replace(dir, volumebinding.LocalHost(pv), localvolume.PlacementOf(pv).Standby, 1)
		if contentOf(filepath.Join(dir, ".copies", pv.Spec.CSI.VolumeHandle, "data")) != live[slices.Index(volumeNames[:], name)] {
			return false
		}
	}
	return true
}

// checkCopies requires that a restore point or a failure names each additional PVC.
func (a *tenant) checkCopies() {
	claims := listIn[*corev1.PersistentVolumeClaim](a)
	moments := a.moments()
	for _, c := range claims {
		isListed := slices.ContainsFunc(moments, func(m *recoveryv1.Moment) bool {
			return slices.ContainsFunc(m.GetPoints(), func(p *recoveryv1.Point) bool { return p.GetId() == "pvc/"+c.Name })
		})
		isNamed := slices.ContainsFunc(claims, func(other *corev1.PersistentVolumeClaim) bool {
			r, _ := localvolume.RestoringOf(other)
			return strings.Contains(r.Failure, "PVC "+c.Name+" remains")
		})
		if !slices.Contains(volumeNames[:], c.Name) && !isListed && !isNamed {
			a.violate("leftovers", "nothing reports PVC %s, which is %s: %v", c.Name, c.Status.Phase, c.Annotations)
		}
	}
}
