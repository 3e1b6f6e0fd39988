package rollout

import (
	"fmt"
	"maps"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// Label describes the state in a few words, such as "Canary 10%".
func (s *State) Label() string {
	switch {
	case s.Phase == AwaitingApproval:
		return "Awaiting approval"
	case s.Phase != Starting && s.Phase != Observing:
		return string(s.Phase)
	case s.Strategy == Canary && s.Traffic != nil && s.Traffic.Weight > 0:
		return fmt.Sprintf("Canary %d%%", s.Traffic.Weight)
	case s.Strategy == BlueGreen && s.Phase == Observing:
		return "Preview"
	}
	return string(s.Phase)
}

// NumberAnnotation holds the number of a ReplicaSet, and on a Deployment that of its current ReplicaSet.
const NumberAnnotation = "deployment.kubernetes.io/revision"

// Revision is a ReplicaSet or ControllerRevision, with its rollout.
type Revision struct {
	Name   string
	Number int64
	// Hash is the value of the label controller-revision-hash of a DaemonSet's ControllerRevision and of its pods.
	Hash string
	// State is nil if the revision is rolled out without checks.
	State *State
}

// Current returns the revision of the template that a Deployment, DaemonSet or StatefulSet has now. The candidates
// are ReplicaSets or ControllerRevisions, which must not have been read before the workload, and may include those of
// other workloads. The result is nil until the controller has seen the template, so it never has the verdict of an
// earlier template.
func Current[T metav1.Object](workload metav1.Object, candidates []T) *Revision {
	kind, template, observed := describe(workload)
	if template == nil || observed < workload.GetGeneration() {
		return nil
	}
	var current *Revision
	for _, c := range candidates {
		number := NumberOf(c)
		isNewer := current == nil || number > current.Number
		if isNewer && metav1.IsControlledBy(c, workload) && Has(c, template) {
			current = &Revision{
				Name:   c.GetName(),
				Number: number,
				Hash:   c.GetLabels()[appsv1.ControllerRevisionHashLabelKey],
				State:  StateOf(c),
			}
		}
	}
	if current == nil || current.State == nil {
		return current
	}
	// The state may be from before the annotation was removed, or from an earlier use of the template.
	policy, _ := Parse(kind, workload.GetAnnotations())
	earlierUse := current.State.Revision != 0 && current.State.Revision != current.Number
	if policy == nil || earlierUse {
		current.State = nil
	}
	return current
}

func describe(workload metav1.Object) (kind string, template *corev1.PodTemplateSpec, observedGeneration int64) {
	switch w := workload.(type) {
	case *appsv1.Deployment:
		return "Deployment", &w.Spec.Template, w.Status.ObservedGeneration
	case *appsv1.DaemonSet:
		return "DaemonSet", &w.Spec.Template, w.Status.ObservedGeneration
	case *appsv1.StatefulSet:
		return "StatefulSet", &w.Spec.Template, w.Status.ObservedGeneration
	}
	return "", nil, 0
}

// NumberOf returns the number of a ReplicaSet or ControllerRevision, or 0 if it has none.
func NumberOf(revision metav1.Object) int64 {
	if r, ok := revision.(*appsv1.ControllerRevision); ok {
		return r.Revision
	}
	number, _ := strconv.ParseInt(revision.GetAnnotations()[NumberAnnotation], 10, 64)
	return number
}

// TemplateOf decodes a ControllerRevision's pod template.
func TemplateOf(r *appsv1.ControllerRevision) (*corev1.PodTemplateSpec, error) {
	var set struct {
		Spec struct {
			Template corev1.PodTemplateSpec `json:"template"`
		} `json:"spec"`
	}
	if err := bounded.UnmarshalStoredJSON(r.Data.Raw, &set); err != nil {
		return nil, fmt.Errorf("read revision %s/%s: %w", r.Namespace, r.Name, err)
	}
	return &set.Spec.Template, nil
}

// Has reports whether a ReplicaSet or ControllerRevision has a template, apart from the Deployment controller's label.
func Has(revision metav1.Object, template *corev1.PodTemplateSpec) bool {
	var stored appsv1.ReplicaSet
	switch r := revision.(type) {
	case *appsv1.ReplicaSet:
		stored.Spec = r.Spec
	case *appsv1.ControllerRevision:
		_ = bounded.UnmarshalJSON(r.Data.Raw, &stored) // The data is a patch of spec.template. What is unreadable is zero.
	}
	return equality.Semantic.DeepEqual(withoutHash(stored.Spec.Template), withoutHash(*template))
}

func withoutHash(t corev1.PodTemplateSpec) *corev1.PodTemplateSpec {
	t.Labels = maps.Clone(t.Labels)
	delete(t.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	return &t
}
