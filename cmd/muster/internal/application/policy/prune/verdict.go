package prune

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Reason is why an obsolete object is not deleted.
type Reason string

// The reasons to hold an object until a user confirms its deletion.
const (
	// Stateful means that the kind is not known to be stateless.
	Stateful Reason = "Stateful"
	// HasData means that data is in the object, in its pods or in its dependents.
	HasData Reason = "HasData"
	// Owned means that another object has adopted the object.
	Owned Reason = "Owned"
	// Unverified means that the client may not read enough to tell.
	Unverified Reason = "Unverified"
	// MassDeletion means that the manifests have lost most of their workloads.
	MassDeletion Reason = "MassDeletion"
	// Requested means that an annotation or the caller demands a confirmation.
	Requested Reason = "Requested"
)

// The reasons that a confirmation does not override.
const (
	// InUse holds an object whose deletion would destroy the data of an object that stays.
	InUse Reason = "InUse"
	// Referenced defers the deletion until no pod, revision or held object needs the object.
	Referenced Reason = "Referenced"
	// Moving defers the deletion of an object that other manifests declare.
	Moving Reason = "Moving"
	// Kept means that a user wants to keep the object.
	Kept Reason = "Kept"
)

// Verdict explains why an object stays. The zero value allows the deletion.
type Verdict struct {
	Reason Reason
	// Detail completes the sentence "The object stays, because …".
	Detail string
}

// Keep is the verdict on an object that a user wants to keep.
var Keep = Verdict{Kept, "pruning is disabled for it"}

func because(reason Reason, format string, args ...any) Verdict {
	return Verdict{reason, fmt.Sprintf(format, args...)}
}

// KeepAnnotation exempts an object from pruning. Its value is "disabled".
const KeepAnnotation = "muster.io/prune"

// IsKept reports whether an object is exempt from pruning, by the annotation of Muster, Flux, Argo CD or Helm.
func IsKept(o metav1.Object) bool {
	const flux = "kustomize.toolkit.fluxcd.io/prune"
	annotations := o.GetAnnotations()
	return annotations[KeepAnnotation] != "" || // A mistyped value must not delete the object.
		isIgnored(annotations) ||
		hasOption(annotations[flux], "disabled") ||
		hasOption(o.GetLabels()[flux], "disabled") ||
		hasOption(annotations[argoOptions], "Prune=false") ||
		hasOption(annotations["helm.sh/resource-policy"], "keep")
}

// IsCreateOnly reports whether Flux's annotations forbid the updates of an object, whose content belongs to an application.
func IsCreateOnly(annotations map[string]string) bool {
	return hasOption(annotations[fluxApply], "IfNotPresent") || isIgnored(annotations)
}

func isIgnored(annotations map[string]string) bool {
	return hasOption(annotations[fluxApply], "Ignore") || hasOption(annotations["kustomize.toolkit.fluxcd.io/reconcile"], "disabled")
}

const fluxApply = "kustomize.toolkit.fluxcd.io/ssa"

const argoOptions = "argocd.argoproj.io/sync-options"

func hasOption(list, option string) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(one string) bool { return strings.EqualFold(strings.TrimSpace(one), option) })
}
