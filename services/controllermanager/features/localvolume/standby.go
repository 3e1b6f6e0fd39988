package localvolume

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

const (
	// replaceAfter is how long a standby's node may be not Ready. A reboot must not cause a full copy.
	replaceAfter = 10 * time.Minute
	// rearmAfter limits how often a primary that cannot reach its standby goes back under the fence.
	rearmAfter = 30 * time.Second
	// showFailure is how long the reason for a failed request stays in Problem.
	showFailure = time.Minute
)

// standby returns the steps that give the group the standby and the lease that its policy requests.
func (d *decision) standby() []Step {
	steps, p := d.assign()
	if len(steps) > 0 && steps[0].Delay <= 0 {
		return steps
	}
	if ready(d.node) && !d.lost() {
		more, failover := d.arm()
		steps = append(steps, more...)
		if p.text == "" {
			p = failover
		}
	}
	for _, s := range d.report(p) {
		if d.some(volume.requestFailed) {
			s.Delay = showFailure
		}
		steps = append(steps, s)
	}
	return steps
}

// assign chooses, replaces or removes the standby.
func (d *decision) assign() (steps []Step, p problem) {
	current := d.standbyHost()
	node := d.cluster.Node(current)
	switch {
	case d.some(volume.awaitsData):
		return nil, problem{}
	case !ready(d.node): // The standby may have the only copy.
		if node == nil {
			return nil, problem{}
		}
		return nil, d.promotionAdvice()
	case d.lost(): // The annotation explains that.
		return nil, problem{}
	case !d.requestsStandby():
		return d.assignOptional()
	case current != "" && d.some(volume.optional):
		event := normal("StandbyAssigned", "Node %s reserves capacity for the standby copy", current)
		return []Step{d.write(event, func(v *volume) { v.Optional = false })}, problem{}
	}
	var delay time.Duration
	leaving := node != nil && node.Spec.Unschedulable && node.Annotations[model.AnnotationNoStandbys] == "true"
	if node != nil && !leaving {
		var why string
		why, delay = d.standbyFault(node)
		if why == "" {
			return nil, problem{}
		}
		p = problemf(model.ProblemStandbyUnfit, "The standby's node %s %s", current, why)
	}
	host, why := d.choose(d.unfit, true)
	switch {
	case why == "":
		s := d.setStandby(host, normal("StandbyAssigned", "Node %s keeps the standby copy", host))
		s.Delay = delay
		return []Step{s}, p
	case leaving:
		return []Step{d.setStandby("", warning("StandbyRemoved", "The standby's node %s is leaving the cluster", current))}, problem{}
	case node == nil:
		p = problemf(model.ProblemNoStandby, "The volume has no standby: %s", why)
		if current != "" {
			return []Step{d.setStandby("", warning("StandbyRemoved", "The standby's node %s has been deleted", current))}, p
		}
	}
	return nil, p
}

func (d *decision) requestsStandby() bool {
	return d.some(func(v volume) bool { return v.policy.Standby })
}

// standbyFault returns why the standby's node cannot keep the group, or "", and how long to wait for a repair. A full
// disk is left only if it has no copy of any volume.
func (d *decision) standbyFault(node *corev1.Node) (why string, wait time.Duration) {
	if why := d.mismatch(node); why != "" {
		return why, 0
	}
	switch {
	case slices.Contains(d.MissingCopies, model.ReasonDiskFailed):
		return "has a failed disk", lossGrace
	case slices.Contains(d.MissingCopies, model.ReasonDiskFull) && len(d.MissingCopies) == len(d.volumes):
		return "has " + model.CopyDiskFull, replaceAfter
	case !ready(node):
		deadline := readiness(node).LastTransitionTime.Add(replaceAfter)
		return "is not Ready", deadline.Sub(d.now)
	}
	return "", 0
}

func (d *decision) setStandby(host string, event *Event) Step {
	s := d.write(event, func(v *volume) {
		v.Standby = host
		v.Optional = !d.requestsStandby()
		v.Armed = false
	})
	if d.some(func(v volume) bool { return v.Standby != "" }) {
		s.Calls = []Call{{Alive, d.host}} // The Ready condition lags behind a failure, and says nothing about the disk.
	}
	return s
}

// arm starts or ends the lease. p says why a requested automatic failover is not possible.
func (d *decision) arm() (steps []Step, p problem) {
	standby := d.standbyHost()
	p = d.failoverProblem()
	wanted := d.automatic() && p.text == "" && standby != "" && !d.some(volume.awaitsData)
	if !wanted {
		if d.some(func(v volume) bool { return v.Armed }) {
			event := normal("FailoverDisarmed", "Automatic failover is off")
			steps = append(steps, d.write(event, func(v *volume) { v.Armed = false }))
		}
		return steps, p
	}
	if d.all(volume.leased) {
		return nil, p
	}
	event := normal("FailoverArmed", "Automatic failover to node %s is on", standby)
	s := d.write(event, func(v *volume) {
		v.Armed = true
		v.Term++
	})
	// A primary that was downgraded still declares the feature, but would never request a lease.
	s.Calls = []Call{{HasCopy, standby}, {Alive, d.host}}
	if d.some(func(v volume) bool { return model.Disarmed(v.PersistentVolume) }) {
		s.Delay = rearmAfter
		p = problemf(model.ProblemFailoverOff, "Automatic failover is off until node %s can renew its lease with node %s", d.host, standby)
	}
	if !ready(d.cluster.Node(standby)) {
		return nil, p
	}
	return []Step{s}, p
}

// failoverProblem returns why the group cannot have the automatic failover that a volume requests.
func (d *decision) failoverProblem() problem {
	if !d.some(func(v volume) bool { return v.policy.Automatic }) {
		return problem{}
	}
	for _, pod := range d.Pods {
		if pod.Spec.HostNetwork {
			return problemf(model.ProblemFailoverOff, "Automatic failover is off, because pod %s uses the host network and cannot be fenced", pod.Name)
		}
	}
	for _, pod := range d.Pods {
		if pod.Spec.RuntimeClassName != nil {
			return problemf(model.ProblemFailoverOff, "Automatic failover is off, because pod %s has a RuntimeClass, which may bypass the fence", pod.Name)
		}
	}
	if !d.automatic() {
		return problemf(model.ProblemFailoverOff, "Automatic failover is off, because another volume of the same pod does not request it")
	}
	return problem{}
}
