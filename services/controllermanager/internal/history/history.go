// Package history manages the ControllerRevisions of DaemonSets and StatefulSets, which distinguish old pods
// from new ones and support kubectl rollout undo. Decide is pure; the Manager reads and writes.
package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/podtemplate"
)

// maxPrefix leaves space for the hash in a revision's name, which StatefulSet pods have as a label value of
// at most 63 characters.
const maxPrefix = 52

// Set is an object that has a history.
type Set struct {
	// Owner owns the revisions. They inherit its annotations, from which kubectl shows the change cause.
	Owner metav1.Object
	// Kind of the owner.
	Kind schema.GroupVersionKind
	// Template is the set's current pod template.
	Template *corev1.PodTemplateSpec
	// HashLabel is the key of the label that holds a revision's hash.
	HashLabel string
	// Collisions is the set's status.collisionCount.
	Collisions *int32
}

// Plan is the desired state of a set's revisions.
type Plan struct {
	// Current is the desired revision for the current template.
	Current *appsv1.ControllerRevision
	// Create is true if Current does not exist yet, and Update if its number or label changed.
	Create, Update bool
	// Old are the others, oldest first.
	Old []*appsv1.ControllerRevision
}

// Decide finds or builds the revision of the set's template. The current revision has the highest number, so
// a rollback renumbers it. Among revisions with equal templates, the latest wins.
func Decide(set Set, revisions []*appsv1.ControllerRevision) (Plan, error) {
	data, err := Data(set.Template)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{Old: slices.SortedFunc(slices.Values(revisions), older)}
	at := find(plan.Old, data, set.Template)
	if at < 0 {
		plan.Create = true
		plan.Current, err = create(set, data, next(plan.Old))
		return plan, err
	}
	current := plan.Old[at]
	plan.Old = slices.Delete(plan.Old, at, at+1)
	number, hash := max(current.Revision, next(plan.Old)), cmp.Or(current.Labels[set.HashLabel], current.Name)
	if number != current.Revision || hash != current.Labels[set.HashLabel] {
		plan.Update = true
		current = current.DeepCopy()
		current.Revision = number
		metav1.SetMetaDataLabel(&current.ObjectMeta, set.HashLabel, hash)
	}
	plan.Current = current
	return plan, nil
}

// older orders revisions by number, then by creation time.
func older(a, b *appsv1.ControllerRevision) int {
	return cmp.Or(cmp.Compare(a.Revision, b.Revision), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

// next is the number after the last.
func next(sorted []*appsv1.ControllerRevision) int64 {
	if len(sorted) == 0 {
		return 1
	}
	return sorted[len(sorted)-1].Revision + 1
}

// find returns the index of the latest revision with the template, or -1. Another release may have encoded
// the same template differently.
func find(sorted []*appsv1.ControllerRevision, data []byte, template *corev1.PodTemplateSpec) int {
	for i, r := range slices.Backward(sorted) {
		if bytes.Equal(r.Data.Raw, data) {
			return i
		}
	}
	for i, r := range slices.Backward(sorted) {
		if had, err := rollout.TemplateOf(r); err == nil && equality.Semantic.DeepEqual(had, template) {
			return i
		}
	}
	return -1
}

// Hashes returns each revision's value of the label, mapped to whether the revision has the current template.
func (p Plan) Hashes(label string) map[string]bool {
	out := map[string]bool{}
	for _, r := range p.Old {
		out[r.Labels[label]] = bytes.Equal(r.Data.Raw, p.Current.Data.Raw)
	}
	out[p.Current.Labels[label]] = true
	return out
}

func create(set Set, data []byte, number int64) (*appsv1.ControllerRevision, error) {
	hash, err := podtemplate.Hash(set.Template, set.Collisions)
	if err != nil {
		return nil, err
	}
	r := &appsv1.ControllerRevision{
		Namespace: set.Owner.GetNamespace(), Name: name(set.Owner.GetName(), hash),
		Labels: maps.Clone(set.Template.Labels), Annotations: maps.Clone(set.Owner.GetAnnotations()),
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set.Owner, set.Kind)},
		Data:            runtime.RawExtension{Raw: data}, Revision: number,
	}
	delete(r.Annotations, rollout.StateAnnotation) // Only the controller writes it.
	metav1.SetMetaDataLabel(&r.ObjectMeta, set.HashLabel, hash)
	return r, nil
}

func name(prefix, hash string) string { return prefix[:min(len(prefix), maxPrefix)] + "-" + hash }

// Data encodes a template as the strategic merge patch that restores it. kubectl compares the bytes, so they
// must match Kubernetes' encoding.
func Data(template *corev1.PodTemplateSpec) ([]byte, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(template)
	if err != nil {
		return nil, fmt.Errorf("encode pod template: %w", err)
	}
	fields["$patch"] = "replace"
	return json.Marshal(map[string]any{"spec": map[string]any{"template": fields}})
}

// Excess returns the oldest of the sorted revisions that exceed limit; a negative limit keeps all. It never
// returns a live revision.
func Excess(old []*appsv1.ControllerRevision, limit int, live func(*appsv1.ControllerRevision) bool) []*appsv1.ControllerRevision {
	var out []*appsv1.ControllerRevision
	for _, r := range old {
		if limit < 0 || len(old)-len(out) <= limit {
			break
		}
		if !live(r) {
			out = append(out, r)
		}
	}
	return out
}
