package plan

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Object is an object of any kind.
type Object = unstructured.Unstructured

// Key names an object.
type Key struct {
	// Kind has the form "Deployment.apps", or "Pod" for the core group.
	Kind, Namespace, Name string
}

// The kinds that have special rules.
const (
	namespaceKind   = "Namespace"
	crdKind         = "CustomResourceDefinition.apiextensions.k8s.io"
	secretKind      = "Secret"
	serviceKind     = "Service"
	claimKind       = "PersistentVolumeClaim"
	volumeKind      = "PersistentVolume"
	snapshotKind    = "VolumeSnapshot.snapshot.storage.k8s.io"
	contentKind     = "VolumeSnapshotContent.snapshot.storage.k8s.io"
	podKind         = "Pod"
	statefulSetKind = "StatefulSet.apps"
	jobKind         = "Job.batch"
	cronJobKind     = "CronJob.batch"
)

// KeyOf returns an object's key.
func KeyOf(o *Object) Key {
	return Key{o.GroupVersionKind().GroupKind().String(), o.GetNamespace(), o.GetName()}
}

// String returns the key as commands accept it, such as deployment/web.
func (k Key) String() string {
	return strings.ToLower(schema.ParseGroupKind(k.Kind).Kind) + "/" + k.Name
}

// argument is String with the namespace flag.
func (k Key) argument() string {
	if k.Namespace == "" {
		return k.String()
	}
	return k.String() + " -n " + k.Namespace
}

// Change is a recorded transaction, or the combined transactions of one command.
type Change struct {
	ID   uint64
	Time time.Time
	User string
	// Client and Command are as the client reported them. Either may be empty.
	Client, Command string
	// GitSource, as NAMESPACE/NAME, and GitCommit are set if the runner of a Git source made the change.
	GitSource, GitCommit string
	Objects              []Delta
	// End is the time of the command's last change. Combine sets it.
	End time.Time
	// Uninstall means that the changes are those of one `helm uninstall`.
	Uninstall bool
}

func (c Change) String() string { return fmt.Sprintf("change %d by %s", c.ID, c.User) }

// Delta is the effect of a change on one object. Before is nil for a creation, and After is nil for a removal.
type Delta struct {
	Before, After *Object
	// SecretChanged means that the values of a Secret changed. They are not recorded.
	SecretChanged bool
}

func (d Delta) object() *Object {
	return cmp.Or(d.Before, d.After)
}

// Key returns the key of the changed object.
func (d Delta) Key() Key { return KeyOf(d.object()) }

// Deletes reports whether the object was removed or marked for deletion.
func (d Delta) Deletes() bool {
	return d.Before != nil && (d.After == nil || (d.After.GetDeletionTimestamp() != nil && !d.Terminating()))
}

// Terminating reports whether an earlier change had already marked the object for deletion.
func (d Delta) Terminating() bool { return d.Before != nil && d.Before.GetDeletionTimestamp() != nil }

// Query selects changes. A zero field, also of the key, matches anything.
type Query struct {
	Key
	// Deletions selects the requests to delete an object.
	Deletions bool
	// People omits the changes of controllers.
	People bool
	// IfAllowed returns nothing instead of an error if the caller may not read that history.
	IfAllowed bool
	// BeforeID and Until end the period.
	BeforeID uint64
	Until    time.Time
}

// Cluster is what the caller of an undo or a restore may read. The planner calls it from one goroutine, and does not modify the results.
type Cluster interface {
	// Get returns an object as it is now, or nil if neither it nor its kind exists.
	Get(key Key, version string) (*Object, error)
	// Workloads returns those of a namespace's Deployments, StatefulSets, DaemonSets and CronJobs that the caller
	// may list.
	Workloads(namespace string) ([]*Object, error)
	// Autoscalers returns a namespace's HorizontalPodAutoscalers, in version v2.
	Autoscalers(namespace string) ([]*Object, error)
	// Bindings returns the bindings that can refer to the roles of a namespace, or to ClusterRoles for "", as far as the
	// caller may list them.
	Bindings(namespace string) ([]*Object, error)
	// Later returns the matching parts of the other changes since the command to undo began, newest first.
	Later(q Query) iter.Seq2[Change, error]
	// MayPatchStatus reports whether the caller may patch the status of an object of a built-in kind.
	MayPatchStatus(key Key) bool
	// NodeOf reports the state of a local volume's Node. Both are true for other volumes. Only a restore calls it.
	NodeOf(volume *corev1.PersistentVolume) (exists, ready bool)
	// Taken reports whether a Service has a cluster IP or node port.
	Taken(claim registry.Claim) bool
}

// Action is what a step does to its object.
type Action int

// The actions, in the order in which a transaction performs them. Deletions come first to release quota.
const (
	Delete Action = iota
	Create
	Update
)

// Step changes one object.
type Step struct {
	Action Action
	// Before is the current object, and After the desired one. Neither has the values of a Secret.
	Before, After *Object
	// WithValues is what is written instead of After, if the step creates a Secret from its kept values. It must not be shown.
	WithValues *Object
	// Manager is the field manager of the write.
	Manager string
	// Patches are applied in order, after the creation if there is one.
	Patches []Patch
	// Was is the former instance of an object that is created or kept.
	Was *Object
	// Data is what a restore has to transfer into a PVC.
	Data *Saved
}

// Object returns the desired object, or the current one for a deletion.
func (s Step) Object() *Object { return Delta{Before: s.After, After: s.Before}.object() }

// Patch is a JSON merge patch.
type Patch struct {
	Subresource string
	Body        map[string]any
}

// Note tells the user about an object.
type Note struct {
	// Missing marks what cannot be restored. Other notes are warnings.
	Missing bool
	// Harmless means that a restore is complete without what is missing.
	Harmless bool
	Key      Key
	Message  string
	// Skipped is set if the object could be created, but the user must decide whether that is safe.
	Skipped *Object
}

// typed converts an object of a built-in kind.
func typed[T any](o *Object) *T {
	out := new(T)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, out) // The server has validated the object.
	return out
}

func text(o *Object, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, path...) // A value of another type counts as unset.
	return value
}

func field(o *Object, path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...) // as above
	return value
}

// items returns the maps in a list. They are shared with the object.
func items(o *Object, path ...string) (out []map[string]any) {
	list, _ := field(o, path...).([]any)
	for _, item := range list {
		if fields, ok := item.(map[string]any); ok {
			out = append(out, fields)
		}
	}
	return out
}

func set(o *Object, value any, path ...string) {
	_ = unstructured.SetNestedField(o.Object, value, path...) // The server has validated the parent fields.
}

func unset(o *Object, path ...string) { unstructured.RemoveNestedField(o.Object, path...) }
