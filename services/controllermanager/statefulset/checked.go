package statefulset

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
)

// census counts the pods for a checked rollout.
func census(o Observed) setrollout.Census {
	d := &decision{Observed: o}
	l, _ := limitsOf(o.Set) // Decide returns the error.
	first, end := ordinals(o.Set)
	from := min(first+l.partition, end)
	c := setrollout.Census{Pods: map[string][]*corev1.Pod{}, Want: end - from}
	held := from - first
	for _, pod := range o.Pods {
		ordinal := d.ordinal(pod)
		revision := revisionOf(pod)
		if pod.DeletionTimestamp != nil || ordinal < first || ordinal >= end {
			continue
		}
		c.Pods[revision] = append(c.Pods[revision], pod)
		switch {
		case revision != o.Update.Name:
		case ordinal < from:
			held--
		case d.available(pod):
			c.Done++
		}
	}
	c.Partial = held > 0
	return c
}

// touch records the ordinals that have or get a pod of the update revision.
func touch(o Observed, plan Plan) {
	for _, pods := range [][]*corev1.Pod{o.Pods, plan.Create} {
		for _, pod := range pods {
			if revisionOf(pod) == o.Update.Name {
				ordinal, _ := ordinalOf(o.Set, pod.Name)
				o.Rollout.Touch(uint32(ordinal), &pod.Spec)
			}
		}
	}
}

// withhold keeps the status from showing a complete rollout: the last pod counts as updated only after the verdict.
func (d *decision) withhold(s *appsv1.StatefulSetStatus, l limits) {
	if want := int32(d.end - d.first - l.partition); want > 0 {
		s.UpdatedReplicas = min(s.UpdatedReplicas, want-1)
	}
}

func (d *decision) stable() Revision {
	return Revision{Name: d.Rollout.Stable.Name, Template: d.Rollout.Template}
}

// updates reports whether the controller replaces pods to change their revision.
func (d *decision) updates() bool { return rolls(d.Set) && !d.Rollout.KeepsPods() }

func conditions(r *setrollout.Rollout, have []appsv1.StatefulSetCondition) []appsv1.StatefulSetCondition {
	from := func(c appsv1.StatefulSetCondition) metav1.Condition {
		return metav1.Condition{
			Type:               string(c.Type),
			Status:             metav1.ConditionStatus(c.Status),
			LastTransitionTime: c.LastTransitionTime,
			Reason:             c.Reason,
			Message:            c.Message,
		}
	}
	to := func(c metav1.Condition) appsv1.StatefulSetCondition {
		return appsv1.StatefulSetCondition{
			Type:               appsv1.StatefulSetConditionType(c.Type),
			Status:             corev1.ConditionStatus(c.Status),
			LastTransitionTime: c.LastTransitionTime,
			Reason:             c.Reason,
			Message:            c.Message,
		}
	}
	return setrollout.Conditions(r, have, from, to)
}
