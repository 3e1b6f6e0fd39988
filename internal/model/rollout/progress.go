package rollout

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// Stage is the first thing that keeps a rollout from being Finished.
type Stage string

// The stages, in the order in which Progress.Stage considers them.
const (
	// Unobserved means that the controller has not seen the current spec.
	Unobserved Stage = "Unobserved"
	// Failed means that a checked rollout was rolled back or has halted.
	Failed Stage = "Failed"
	// Updating means that pods of the current template are missing, or that pods of other templates remain.
	Updating    Stage = "Updating"
	ScalingDown Stage = "ScalingDown"
	Unavailable Stage = "Unavailable"
	// Checking means that only the verdict of a checked rollout is missing.
	Checking Stage = "Checking"
	Finished Stage = "Finished"
)

// Progress is how far the current template of a Deployment, DaemonSet or StatefulSet is rolled out.
type Progress struct {
	// Observed is true if the controller has seen the current spec. Otherwise the counts are those of an earlier spec.
	Observed bool
	// Phase is that of a checked rollout. It may be empty if the rollout has succeeded.
	Phase Phase

	Desired int32
	// ToUpdate is the number of Desired pods that must have the current template. A partition lowers it.
	ToUpdate int32
	// Existing counts the pods of all templates, and Updated those of the current template. Old counts the pods of
	// other templates that the controller removes instead of replacing them one for one.
	Existing, Updated, Old int32
	// Ready and Available include pods of other templates, and pods whose finished work is kept (see package completion).
	Ready, Available int32

	// The remaining fields do not affect the Stage. They say why the rollout may not finish without a user.

	Paused, OnDelete bool
	// DeadlineExceeded is the Progressing condition of a Deployment that has missed its progress deadline, or nil.
	DeadlineExceeded *appsv1.DeploymentCondition
}

// Stage is the definition of a finished rollout.
func (p Progress) Stage() Stage {
	switch {
	case !p.Observed:
		return Unobserved
	case p.Phase.Failed():
		return Failed
	case p.Updated < p.ToUpdate || p.Old > 0:
		return Updating
	case p.Existing > p.Desired:
		return ScalingDown
	case p.Available < p.Desired:
		return Unavailable
	case p.Phase != "" && p.Phase != Succeeded:
		return Checking
	}
	return Finished
}

// At returns the progress with the phase of a result of Current. A revision's state is written before the conditions
// of a DaemonSet or StatefulSet, and has every phase.
func (p Progress) At(revision *Revision) Progress {
	p.Observed = revision != nil
	p.Phase = ""
	if revision != nil && revision.State != nil {
		p.Phase = revision.State.Phase
	}
	return p
}

// ProgressOf returns the progress that a workload's status shows. It is zero for other kinds.
func ProgressOf(workload metav1.Object) Progress {
	var p Progress
	switch w := workload.(type) {
	case *appsv1.Deployment:
		p = deploymentProgress(w)
	case *appsv1.DaemonSet:
		p = daemonSetProgress(w)
	case *appsv1.StatefulSet:
		p = statefulSetProgress(w)
	}
	p.Phase, _ = PhaseOf(workload)
	return p
}

func deploymentProgress(d *appsv1.Deployment) Progress {
	desired := ptr.Deref(d.Spec.Replicas, 1)
	p := Progress{
		Observed:  d.Status.ObservedGeneration >= d.Generation,
		Desired:   desired,
		ToUpdate:  desired,
		Existing:  d.Status.Replicas,
		Updated:   d.Status.UpdatedReplicas,
		Old:       max(0, d.Status.Replicas-d.Status.UpdatedReplicas),
		Ready:     d.Status.ReadyReplicas,
		Available: d.Status.AvailableReplicas,
		Paused:    d.Spec.Paused,
	}
	for _, c := range observedConditions(d) {
		if c.Type == appsv1.DeploymentProgressing && c.Reason == "ProgressDeadlineExceeded" {
			p.DeadlineExceeded = &c
		}
	}
	return p
}

func daemonSetProgress(d *appsv1.DaemonSet) Progress {
	return Progress{
		Observed:  d.Status.ObservedGeneration >= d.Generation,
		Desired:   d.Status.DesiredNumberScheduled,
		ToUpdate:  d.Status.DesiredNumberScheduled,
		Existing:  d.Status.CurrentNumberScheduled,
		Updated:   d.Status.UpdatedNumberScheduled,
		Ready:     d.Status.NumberReady,
		Available: d.Status.NumberAvailable,
		OnDelete:  d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType,
	}
}

func statefulSetProgress(s *appsv1.StatefulSet) Progress {
	desired := ptr.Deref(s.Spec.Replicas, 1)
	var partition int32
	if rolling := s.Spec.UpdateStrategy.RollingUpdate; rolling != nil {
		partition = ptr.Deref(rolling.Partition, 0)
	}
	return Progress{
		Observed:  s.Status.ObservedGeneration >= s.Generation,
		Desired:   desired,
		ToUpdate:  max(0, desired-partition),
		Existing:  s.Status.Replicas,
		Updated:   s.Status.UpdatedReplicas,
		Ready:     s.Status.ReadyReplicas,
		Available: s.Status.AvailableReplicas,
		OnDelete:  s.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType,
	}
}
