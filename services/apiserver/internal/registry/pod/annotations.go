package pod

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/registry/container"
)

const appArmorPrefix = corev1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix

// validateImmutableAnnotations rejects changes to the annotations that control how a pod runs. Otherwise
// anyone who can annotate a pod could bypass the namespace's Pod Security level.
func validateImmutableAnnotations(annotations, old map[string]string) field.ErrorList {
	var errs field.ErrorList
	all := maps.Clone(old)
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, annotations)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		what := ""
		switch {
		case strings.HasPrefix(key, appArmorPrefix):
			what = "AppArmor annotations"
		case key == corev1.MirrorPodAnnotationKey:
			what = "mirror pod annotation"
		case key == dockercompat.ContainerOptions, key == dockercompat.HostNames:
			what = "this annotation, which configures the pod's containers: change the pod template, or recreate the pod"
		default:
			continue
		}
		now, has := annotations[key]
		was, had := old[key]
		path := field.NewPath("metadata", "annotations").Key(key)
		switch {
		case !had:
			errs = append(errs, field.Forbidden(path, "may not add "+what))
		case !has || now != was:
			errs = append(errs, field.Forbidden(path, "may not remove or update "+what))
		}
	}
	return errs
}

// validateAppArmorAnnotations checks the annotations of a new pod. Pods with a controller are exempt, because
// earlier releases accepted invalid templates, which must keep creating pods.
func validateAppArmorAnnotations(obj *corev1.Pod) field.ErrorList {
	if metav1.GetControllerOfNoCopy(obj) != nil {
		return nil
	}
	var errs field.ErrorList
	fields := appArmorFields(&obj.Spec)
	for _, key := range slices.Sorted(maps.Keys(obj.Annotations)) {
		name, ok := strings.CutPrefix(key, appArmorPrefix)
		if !ok {
			continue
		}
		path, value := field.NewPath("metadata", "annotations").Key(key), obj.Annotations[key]
		of, found := fields[name]
		if !found {
			errs = append(errs, field.Invalid(path, name, "container not found"))
		}
		annotated := container.AppArmorOf(value)
		if value != "" && annotated == nil {
			errs = append(errs, field.Invalid(path, value, fmt.Sprintf("invalid AppArmor profile name: %q", value)))
		}
		switch {
		case of.profile == nil:
		case annotated == nil || annotated.Type != of.profile.Type:
			errs = append(errs, field.Forbidden(of.path.Child("type"), "apparmor type in annotation and field must match"))
		case annotated.LocalhostProfile != nil && (of.profile.LocalhostProfile == nil || *annotated.LocalhostProfile != *of.profile.LocalhostProfile):
			errs = append(errs, field.Forbidden(of.path.Child("localhostProfile"), "apparmor profile in annotation and field must match"))
		}
	}
	return errs
}

// appArmorField is a container's effective profile, and the path of the container's field.
type appArmorField struct {
	profile *corev1.AppArmorProfile
	path    *field.Path
}

func appArmorFields(spec *corev1.PodSpec) map[string]appArmorField {
	out := map[string]appArmorField{}
	add := func(list []corev1.Container, path *field.Path) {
		for i := range list {
			f := appArmorField{path: path.Index(i).Child("securityContext", "appArmorProfile")}
			if spec.SecurityContext != nil {
				f.profile = spec.SecurityContext.AppArmorProfile
			}
			if sc := list[i].SecurityContext; sc != nil && sc.AppArmorProfile != nil {
				f.profile = sc.AppArmorProfile
			}
			out[list[i].Name] = f
		}
	}
	add(spec.InitContainers, field.NewPath("spec", "initContainers"))
	add(spec.Containers, field.NewPath("spec", "containers"))
	return out
}
