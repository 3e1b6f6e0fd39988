// Package composemeta has the labels and annotations of `muster compose` that the server reads.
package composemeta

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/metakey"
)

const (
	// ManagedByLabel has the value Manager on every object of a project.
	ManagedByLabel = "app.kubernetes.io/managed-by"
	Manager        = "muster-compose"
	// ProjectLabel has the project's name.
	ProjectLabel = "app.kubernetes.io/part-of"
	// FollowedTagsLabel marks the ConfigMap in which the runner of a Git source notes its checks of image tags.
	FollowedTagsLabel = metakey.ComposeFollowedTags
	// StoppedAnnotation is on the workload of a service that a user has stopped.
	StoppedAnnotation = metakey.ComposeStopped
	// OneOffLabel has the value True on the Job and the pod of `muster compose run`.
	OneOffLabel = "com.docker.compose.oneoff"
)

// Managed reports whether an object belongs to a Compose project.
func Managed(obj metav1.Object) bool { return obj.GetLabels()[ManagedByLabel] == Manager }

// Stopped reports whether a user has stopped a workload.
func Stopped(workload metav1.Object) bool { return workload.GetAnnotations()[StoppedAnnotation] != "" }

// OneOff reports whether `muster compose run` has created a Job or a pod.
func OneOff(obj metav1.Object) bool { return obj.GetLabels()[OneOffLabel] == "True" }
