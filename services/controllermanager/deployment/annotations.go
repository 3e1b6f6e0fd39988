package deployment

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	model "github.com/musterhq/muster/internal/model/rollout"

	"github.com/musterhq/muster/internal/model/numbering"
)

// The annotations that the controller shares with kubectl.
const (
	revisionAnnotation        = model.NumberAnnotation
	revisionHistoryAnnotation = "deployment.kubernetes.io/revision-history"
	desiredAnnotation         = "deployment.kubernetes.io/desired-replicas"
	maxAnnotation             = "deployment.kubernetes.io/max-replicas"
	rollbackAnnotation        = "deprecated.deployment.rollback.to"
)

// maxHistoryLength bounds the revision-history annotation, in characters.
const maxHistoryLength = 2000

// notCopied reports whether a Deployment annotation is withheld from its ReplicaSets.
func notCopied(key string) bool {
	switch key {
	case corev1.LastAppliedConfigAnnotation, revisionAnnotation, revisionHistoryAnnotation,
		desiredAnnotation, maxAnnotation, rollbackAnnotation, model.StateAnnotation, model.RequestAnnotation:
		return true
	}
	return false
}

// number reads an integer annotation; ok is false when there is none.
func number(obj metav1.Object, key string) (n int64, ok bool) {
	n, err := strconv.ParseInt(obj.GetAnnotations()[key], 10, 64)
	return n, err == nil
}

func compareRevision(a, b *appsv1.ReplicaSet) int {
	return cmp.Compare(model.NumberOf(a), model.NumberOf(b))
}

// nextRevision is higher than the revision of each set.
func nextRevision(sets []*appsv1.ReplicaSet) int64 {
	if len(sets) == 0 {
		return 1
	}
	return model.NumberOf(slices.MaxFunc(sets, compareRevision)) + 1
}

// annotateNew copies the Deployment's annotations, such as change-cause, to the new ReplicaSet, and sets its
// revision, which increases after a rollback to that template.
func annotateNew(d *appsv1.Deployment, rs *appsv1.ReplicaSet, revision int64) {
	if _, checked := rs.Annotations[model.StrategyAnnotation]; checked {
		// "kubectl rollout undo" copies these back, and admission rejects a mix of two policies.
		for _, k := range append(model.Options(), model.StrategyAnnotation) {
			delete(rs.Annotations, k)
		}
	}
	for k, v := range d.Annotations {
		if !notCopied(k) {
			metav1.SetMetaDataAnnotation(&rs.ObjectMeta, k, v)
		}
	}
	old, had := number(rs, revisionAnnotation)
	if old >= revision {
		return
	}
	metav1.SetMetaDataAnnotation(&rs.ObjectMeta, revisionAnnotation, strconv.FormatInt(revision, 10))
	if had {
		history := rs.Annotations[revisionHistoryAnnotation]
		rs.Annotations[revisionHistoryAnnotation] = appendHistory(history, strconv.FormatInt(old, 10))
	}
}

// shareNumbering gives a set the Deployment's numbering.Scheme, or none. An old set needs it too, for its remaining pods
// and because `kubectl rollout undo` copies its annotations to the Deployment.
func shareNumbering(d *appsv1.Deployment, rs *appsv1.ReplicaSet) {
	for _, key := range numbering.Keys() {
		if value, ok := d.Annotations[key]; ok {
			metav1.SetMetaDataAnnotation(&rs.ObjectMeta, key, value)
		} else {
			delete(rs.Annotations, key)
		}
	}
}

// appendHistory adds a revision to a comma separated list, dropping the oldest
// entries that no longer fit.
func appendHistory(history, revision string) string {
	history = strings.TrimPrefix(history+","+revision, ",")
	for len(history) > maxHistoryLength {
		_, history, _ = strings.Cut(history, ",")
	}
	return history
}

// annotateScale records the Deployment's desired size on the set, to distinguish scaling from a rollout.
func annotateScale(d *appsv1.Deployment, rs *appsv1.ReplicaSet) {
	metav1.SetMetaDataAnnotation(&rs.ObjectMeta, desiredAnnotation, strconv.Itoa(int(desired(d))))
	metav1.SetMetaDataAnnotation(&rs.ObjectMeta, maxAnnotation, strconv.Itoa(int(desired(d)+maxSurge(d))))
}

// beyondHistoryLimit returns the old sets beyond revisionHistoryLimit, lowest revision first. It omits sets
// that still have pods or a stale status.
func beyondHistoryLimit(d *appsv1.Deployment, old []*appsv1.ReplicaSet) []*appsv1.ReplicaSet {
	alive := slices.DeleteFunc(byAge(old), func(rs *appsv1.ReplicaSet) bool { return rs.DeletionTimestamp != nil })
	slices.SortStableFunc(alive, compareRevision)
	excess := max(0, len(alive)-int(ptr.Deref(d.Spec.RevisionHistoryLimit, math.MaxInt32)))
	return slices.DeleteFunc(alive[:excess], func(rs *appsv1.ReplicaSet) bool { return !drained(rs) })
}
