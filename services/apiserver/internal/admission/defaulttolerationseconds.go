package admission

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// defaultTolerationSeconds is Kubernetes' default for pods on a failed node.
const defaultTolerationSeconds = 300

// DefaultTolerations sets how many seconds pods stay on a not-ready or unreachable node, unless they have
// their own tolerations. Nil means 300.
type DefaultTolerations struct{ NotReady, Unreachable *int64 }

// admitTolerations adds the tolerations that a pod lacks.
func (o Options) admitTolerations(r *Request) error {
	set := o.Settings.Get()
	pod := r.Object.(*corev1.Pod)
	for _, key := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		covers := func(t corev1.Toleration) bool {
			return (t.Key == key || t.Key == "") && (t.Effect == corev1.TaintEffectNoExecute || t.Effect == "")
		}
		if slices.ContainsFunc(pod.Spec.Tolerations, covers) {
			continue
		}
		// An update that omits the toleration keeps the stored one, not the current default.
		if old, ok := r.Old.(*corev1.Pod); ok && r.Operation == Update {
			if i := slices.IndexFunc(old.Spec.Tolerations, covers); i >= 0 {
				pod.Spec.Tolerations = append(pod.Spec.Tolerations, old.Spec.Tolerations[i])
				continue
			}
		}
		seconds := ptr.Deref(cmp.Or(set.NotReadySeconds, o.DefaultTolerations.NotReady), defaultTolerationSeconds)
		if key == corev1.TaintNodeUnreachable {
			seconds = ptr.Deref(cmp.Or(set.UnreachableSeconds, o.DefaultTolerations.Unreachable), defaultTolerationSeconds)
		}
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, corev1.Toleration{
			Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds,
		})
	}
	return nil
}
