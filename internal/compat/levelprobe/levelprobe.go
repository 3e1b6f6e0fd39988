// Package levelprobe detects a cluster below feature level 5 with a dry run. Servers up to v0.5.0 do not report their
// level to a tenant.
package levelprobe

import (
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Workload returns a workload that is valid from level 5.
func Workload(namespace string, labels map[string]string) *appsv1.Deployment {
	const name = "probe"
	var options dockercompat.Options
	options.NoServiceVariables = true
	probe := &appsv1.Deployment{Namespace: namespace, GenerateName: "compose-" + name + "-"}
	probe.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	probe.Spec.Template.Labels = labels
	probe.Spec.Template.Annotations = map[string]string{
		dockercompat.ContainerOptions: dockercompat.EncodeOptions(map[string]dockercompat.Options{name: options}),
	}
	probe.Spec.Template.Spec.Containers = []corev1.Container{{Name: name, Image: name}}
	return probe
}

// Rejected reports whether the creation of a Workload failed because of the cluster's feature level.
func Rejected(err error) bool {
	rejection, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || rejection.ErrStatus.Details == nil {
		return false
	}
	options := field.NewPath("spec", "template", "metadata", "annotations").Key(dockercompat.ContainerOptions).String()
	return slices.ContainsFunc(rejection.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool { return cause.Field == options })
}
