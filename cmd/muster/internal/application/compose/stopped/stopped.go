// Package stopped represents a stopped service: a workload whose spec asks for no pods, with a record of its last
// containers. No controller needs to know about it, so a stop outlasts drains and reboots at every feature level.
package stopped

import (
	"encoding/json"
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/composemeta"
)

// Key is the annotation with a workload's Record. It is also the node label that a stopped DaemonSet selects.
const Key = composemeta.StoppedAnnotation

// MaxPods keeps a record far below the limit on annotations.
const MaxPods = 200

// Record is what a stopped workload had. It has no pods if the workload has never started.
type Record struct {
	Replicas int32 `json:"replicas"`
	Pods     []Pod `json:"pods,omitempty"`
}

// Pod is a pod that a stop has deleted. Its node keeps its logs.
type Pod struct {
	Name    string      `json:"name"`
	UID     types.UID   `json:"uid"`
	Node    string      `json:"node,omitempty"`
	Created metav1.Time `json:"created"`
	// Number is the pod's number among the replicas, or 0.
	Number int `json:"number,omitempty"`
	// Exits has the containers that have run, by name.
	Exits map[string]Exit `json:"exits,omitempty"`
}

// Exit is the end of a container.
type Exit struct {
	Code int32       `json:"code"`
	At   metav1.Time `json:"at"`
}

// Of returns the record of a stopped workload, and nil for any other, such as one that kubectl has scaled up again.
func Of(workload metav1.Object) *Record {
	if !asksForNoPods(workload) {
		return nil
	}
	var r Record
	if json.Unmarshal([]byte(workload.GetAnnotations()[Key]), &r) != nil {
		return nil
	}
	return &r
}

// Is reports whether a workload is stopped.
func Is(workload metav1.Object) bool { return Of(workload) != nil }

// NeverStarted reports whether a workload was only created.
func NeverStarted(workload metav1.Object) bool { return Is(workload) && len(Of(workload).Pods) == 0 }

func asksForNoPods(workload metav1.Object) bool {
	switch w := workload.(type) {
	case *appsv1.Deployment:
		return Replicas(w) == 0
	case *appsv1.DaemonSet:
		return w.Spec.Template.Spec.NodeSelector[Key] != ""
	case *batchv1.Job:
		return ptr.Deref(w.Spec.Suspend, false)
	case *batchv1.CronJob:
		return ptr.Deref(w.Spec.Suspend, false)
	}
	return false
}

// Replicas returns the number of pods in a workload's spec. A DaemonSet counts as one.
func Replicas(workload metav1.Object) int32 {
	switch w := workload.(type) {
	case *appsv1.Deployment:
		return ptr.Deref(w.Spec.Replicas, 1)
	case *batchv1.Job:
		return ptr.Deref(w.Spec.Parallelism, 1)
	case *batchv1.CronJob:
		return 0
	}
	return 1
}

// Template returns a pod template as it is after a start.
func Template(template *corev1.PodTemplateSpec) *corev1.PodTemplateSpec {
	started := *template
	started.Spec.NodeSelector = maps.Clone(template.Spec.NodeSelector)
	delete(started.Spec.NodeSelector, Key)
	return &started
}

type object = map[string]any

// StopPatch returns the merge patch that stops a workload.
func StopPatch(workload metav1.Object, r Record) []byte {
	spec := object{"suspend": true}
	switch workload.(type) {
	case *appsv1.Deployment:
		spec = object{"replicas": 0}
	case *appsv1.DaemonSet:
		spec = selectNodes("true")
	}
	return patch(r.String(), spec)
}

// StartPatch returns the merge patch that reverts StopPatch. Only a Deployment takes the replicas.
func StartPatch(workload metav1.Object, replicas int32) []byte {
	spec := object{"suspend": false}
	switch workload.(type) {
	case *appsv1.Deployment:
		spec = object{"replicas": replicas}
	case *appsv1.DaemonSet:
		spec = selectNodes(nil)
	}
	return patch(nil, spec)
}

// RecordPatch returns the merge patch that updates the record. It does not undo a concurrent start.
func RecordPatch(r Record) []byte { return patch(r.String(), object{}) }

// String returns the value of the annotation.
func (r Record) String() string {
	r.Pods = r.Pods[:min(len(r.Pods), MaxPods)]
	return string(encode(r))
}

func selectNodes(value any) object {
	return object{"template": object{"spec": object{"nodeSelector": object{Key: value}}}}
}

func patch(record any, spec object) []byte {
	return encode(object{"metadata": object{"annotations": object{Key: record}}, "spec": spec})
}

func encode(value any) []byte {
	text, _ := json.Marshal(value) // These types always have a JSON form.
	return text
}
