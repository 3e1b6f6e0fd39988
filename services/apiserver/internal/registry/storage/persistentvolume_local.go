package storage

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

func annotationPath(key string) *field.Path { return field.NewPath("metadata", "annotations").Key(key) }

// validateLocalLevel rejects optional standbys, which release v0.6.0 would take for requested standbys.
func validateLocalLevel(obj *corev1.PersistentVolume, current uint32) (errs field.ErrorList) {
	if current >= level.DefaultProtection {
		return nil
	}
	if localvolume.PlacementOf(obj).Optional {
		errs = append(errs, field.Forbidden(annotationPath(localvolume.AnnotationPlacement).Child("optional"), ""))
	}
	if _, ok := obj.Annotations[localvolume.AnnotationLengthened]; ok {
		errs = append(errs, field.Forbidden(annotationPath(localvolume.AnnotationLengthened), ""))
	}
	return errs
}

// validateLocal checks the annotations of package localvolume.
func validateLocal(obj *corev1.PersistentVolume) (errs field.ErrorList) {
	check := func(key string, problem func(value string) string) {
		value, ok := obj.Annotations[key]
		switch {
		case !ok:
		case volumebinding.LocalHost(obj) == "":
			errs = append(errs, field.Forbidden(annotationPath(key), "applies only to volumes of the driver "+volumebinding.LocalDriver))
		case problem(value) != "":
			errs = append(errs, field.Invalid(annotationPath(key), value, problem(value)))
		}
	}
	for _, key := range localvolume.PolicyAnnotations() {
		check(key, func(v string) string { return localvolume.PolicyProblem(key, v) })
	}
	check(localvolume.AnnotationMoveTo, func(v string) string {
		return unless(v == localvolume.AnyNode || isHost(v), "must be a node's hostname label, or "+localvolume.AnyNode)
	})
	check(localvolume.AnnotationPromote, func(v string) string {
		return unless(isCounter(strings.TrimPrefix(v, localvolume.PromoteLost)), "must be the volume's epoch")
	})
	check(localvolume.AnnotationDisarmed, func(v string) string {
		term, _ := strconv.ParseInt(v, 10, 64)
		return unless(isCounter(v) && term <= localvolume.PlacementOf(obj).Term, "must be the volume's term, or an earlier term")
	})
	check(localvolume.AnnotationDataLost, func(v string) string { return unless(v != "", "must say why the data is lost") })
	check(localvolume.AnnotationLengthened, func(v string) string { return localvolume.PolicyProblem(localvolume.AnnotationInterval, v) })
	check(localvolume.AnnotationSource, sourceProblem)
	check(localvolume.AnnotationPlacement, func(v string) string { return placementProblem(v, volumebinding.LocalHost(obj)) })
	return errs
}

func unless(ok bool, problem string) string {
	if ok {
		return ""
	}
	return problem
}

func isHost(s string) bool { return s != "" && len(content.IsLabelValue(s)) == 0 }

// isCounter accepts one spelling of each number, so that readers may compare text.
func isCounter(s string) bool {
	n, err := strconv.ParseInt(s, 10, 64)
	return err == nil && n >= 0 && strconv.FormatInt(n, 10) == s
}

func sourceProblem(text string) string {
	var s localvolume.Source
	if err := bounded.UnmarshalJSON([]byte(text), &s); err != nil {
		return err.Error()
	}
	set := slices.DeleteFunc([]bool{s.Snapshot != "", s.Volume != "", s.Backup, s.Trash != ""}, func(b bool) bool { return !b })
	return unless(len(set) == 1, "must have exactly one of snapshot, volume, backup and trash")
}

func placementProblem(text, primary string) string {
	var p localvolume.Placement
	if err := bounded.UnmarshalJSON([]byte(text), &p); err != nil {
		return err.Error()
	}
	other := func(host string) bool { return isHost(host) && host != primary }
	switch {
	case p.Epoch < 0 || p.Term < 0:
		return "epoch and term must not be negative"
	case p.Standby != "" && !other(p.Standby), p.Move != nil && !other(p.Move.To),
		slices.ContainsFunc(p.Former, func(f localvolume.Former) bool { return !other(f.Node) }):
		return "standby, move.to and former must name nodes other than the primary"
	case p.Optional && (p.Standby == "" || p.Armed):
		return "optional requires a standby that is not armed"
	}
	return unless(!p.Armed || p.Standby != "", "armed requires a standby")
}

// validateLocalUpdate enforces the rules on which fencing depends, also against a client that replaces the object
// with an old manifest.
func validateLocalUpdate(obj, old *corev1.PersistentVolume) field.ErrorList {
	now, was := localvolume.PlacementOf(obj), localvolume.PlacementOf(old)
	problem, key := "", localvolume.AnnotationPlacement
	switch {
	case now.Epoch < was.Epoch || now.Term < was.Term:
		problem = "may not be removed, and its epoch and term may not decrease"
	case now.Epoch != was.Epoch && !changesPrimary(obj, old):
		problem = "the epoch may increase only when the node affinity changes to another node"
	case now.Term == was.Term && (now.Armed != was.Armed || (was.Armed && (now.Standby != was.Standby || now.Epoch != was.Epoch))):
		problem = "the term must increase when armed changes, or the standby or epoch of an armed volume"
	case now.Term == was.Term && localvolume.Disarmed(old) && !localvolume.Disarmed(obj):
		problem, key = "may not change until the term increases, because the primary runs without a lease", localvolume.AnnotationDisarmed
	default:
		return nil
	}
	return field.ErrorList{field.Forbidden(annotationPath(key), problem)}
}

// changesPrimary reports whether an update moves a local volume to another node in a new epoch. Nothing else may
// change a node affinity.
func changesPrimary(obj, old *corev1.PersistentVolume) bool {
	from, to := volumebinding.LocalHost(old), volumebinding.LocalHost(obj)
	return from != "" && to != "" && from != to && localvolume.PlacementOf(obj).Epoch > localvolume.PlacementOf(old).Epoch &&
		validators.Equal(obj.Spec.NodeAffinity, localvolume.Affinity(to))
}
