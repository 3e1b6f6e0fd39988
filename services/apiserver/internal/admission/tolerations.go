package admission

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// maxMergedTolerations bounds the input of mergeTolerations, which compares each toleration with all others.
const maxMergedTolerations = 1000

// mergeTolerations joins two lists, without the tolerations that another one covers. Otherwise the one with
// the shorter time would apply.
func mergeTolerations(a, b []corev1.Toleration) []corev1.Toleration {
	all := slices.Concat(a, b)
	var merged []corev1.Toleration
	for i, t := range all {
		covers := func(other corev1.Toleration) bool { return covered(t, other) }
		wider := func(other corev1.Toleration) bool { return covered(t, other) && !sameToleration(t, other) }
		if !slices.ContainsFunc(merged, covers) && !slices.ContainsFunc(all[i+1:], wider) {
			merged = append(merged, t)
		}
	}
	return merged
}

func sameToleration(a, b corev1.Toleration) bool {
	return a.MatchToleration(&b) && ptr.Equal(a.TolerationSeconds, b.TolerationSeconds)
}

// covered says whether by tolerates all that t does, by Kubernetes' rules.
func covered(t, by corev1.Toleration) bool {
	switch {
	case sameToleration(t, by):
		return true
	case t.Key != by.Key && (by.Key != "" || by.Operator != corev1.TolerationOpExists):
		return false
	case t.Effect != by.Effect && by.Effect != "":
		return false
	}
	if by.Effect == corev1.TaintEffectNoExecute && by.TolerationSeconds != nil &&
		(t.TolerationSeconds == nil || *t.TolerationSeconds > *by.TolerationSeconds) {
		return false
	}
	if by.Operator == corev1.TolerationOpExists {
		return true
	}
	return (by.Operator == "" || by.Operator == corev1.TolerationOpEqual) && t.Operator == corev1.TolerationOpEqual && t.Value == by.Value
}
