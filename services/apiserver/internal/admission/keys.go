package admission

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxCheckedKeys limits the work for one object, because a suggestion compares a key with all known ones.
const maxCheckedKeys = 100

// KeyWarnings returns the warnings about an object's muster.io annotations and labels that have no effect.
func KeyWarnings(k *registry.Kind, obj registry.Object) (warnings []string) {
	places, left := placesOf(k, obj), maxCheckedKeys
	for _, at := range places {
		for _, form := range []metakey.Form{metakey.Annotation, metakey.Label} {
			values := at.Annotations
			if form == metakey.Label {
				values = at.Labels
			}
			for _, name := range mentions(values) {
				left--
				if left < 0 {
					return append(warnings, fmt.Sprintf("only the first %d annotations and labels of muster.io were checked", maxCheckedKeys))
				}
				if warning := metakey.Check(name, form, at, places); warning != "" {
					warnings = append(warnings, warning)
				} else if problem := valueProblem(k, obj, name, values[name]); problem != "" {
					warnings = append(warnings, fmt.Sprintf("%s.%ss[%s]: %s", at.Path, form, name, problem))
				}
			}
		}
	}
	if service, ok := obj.(*corev1.Service); ok && len(warnings) == 0 {
		if _, err := ingressconfig.CheckOf(service, corev1.ServicePort{}); err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	return append(warnings, fieldWarnings(places[0].Kind, obj)...)
}

// fieldWarnings returns the warnings about muster.io names outside the metadata.
func fieldWarnings(kind string, obj registry.Object) (warnings []string) {
	switch obj := obj.(type) {
	case *corev1.Service:
		warnings = append(warnings, metakey.CheckValue(kind, "spec.loadBalancerClass", ptr.Deref(obj.Spec.LoadBalancerClass, "")))
	case *networkingv1.IngressClass:
		warnings = append(warnings, metakey.CheckValue(kind, "spec.controller", obj.Spec.Controller))
	case *storagev1.StorageClass:
		warnings = append(warnings, metakey.CheckValue(kind, "provisioner", obj.Provisioner))
		for _, name := range mentions(obj.Parameters) {
			if metakey.InDomain(name) && !metakey.InDomain(obj.Provisioner) { // The kind checks a local class.
				warnings = append(warnings, fmt.Sprintf("parameters[%.70s] has no effect: Muster reads only the parameters of the provisioner %s",
					name, volumebinding.LocalProvisioner))
			}
		}
	}
	return slices.DeleteFunc(warnings, func(text string) bool { return text == "" })
}

// mentions returns the sorted keys that may be meant for Muster.
func mentions(values map[string]string) (names []string) {
	for name := range values {
		if metakey.Mentioned(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// placesOf returns the metadata of an object and of its templates.
func placesOf(k *registry.Kind, obj registry.Object) []metakey.Place {
	places := []metakey.Place{{Kind: k.GVK.GroupKind().String(), Path: "metadata", Annotations: obj.GetAnnotations(), Labels: obj.GetLabels()}}
	add := func(kind, path string, meta *metav1.ObjectMeta) {
		places = append(places, metakey.Place{Kind: kind, Path: path + ".metadata", Annotations: meta.Annotations, Labels: meta.Labels})
	}
	switch obj := obj.(type) {
	case *batchv1.CronJob:
		add("Job.batch", "spec.jobTemplate", &obj.Spec.JobTemplate.ObjectMeta)
	case *appsv1.StatefulSet:
		for i := range obj.Spec.VolumeClaimTemplates {
			add("PersistentVolumeClaim", fmt.Sprintf("spec.volumeClaimTemplates[%d]", i), &obj.Spec.VolumeClaimTemplates[i].ObjectMeta)
		}
	}
	template, prefix := podOf(k, obj), ""
	if template == nil {
		return places
	}
	if k.Template != nil {
		add("Pod", templatePath(obj).String(), &template.ObjectMeta)
		prefix = templatePath(obj).String() + "."
	}
	for i := range template.Spec.Volumes {
		if e := template.Spec.Volumes[i].Ephemeral; e != nil && e.VolumeClaimTemplate != nil {
			add("PersistentVolumeClaim", fmt.Sprintf("%sspec.volumes[%d].ephemeral.volumeClaimTemplate", prefix, i), &e.VolumeClaimTemplate.ObjectMeta)
		}
	}
	return places
}

// podOf returns a pod or a workload's pod template, or nil.
func podOf(k *registry.Kind, obj registry.Object) *corev1.PodTemplateSpec {
	if pod, ok := obj.(*corev1.Pod); ok {
		return &corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}
	}
	if k.Template == nil {
		return nil
	}
	return k.Template(obj)
}

// valueProblem returns why a well-placed key lacks its effect, or "". It covers the keys whose mistakes are not rejected.
func valueProblem(k *registry.Kind, obj registry.Object, name, value string) string {
	switch name {
	case custommetric.RecordAnnotation:
		template := podOf(k, obj)
		if _, err := custommetric.EndpointOf(&corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}); err != nil {
			return err.Error()
		}
		_, problem := custommetric.Recorded(value)
		return problem
	case ingressconfig.ShareHostsKey, ingressconfig.ShareBackendsKey:
		for item := range strings.SplitSeq(value, ",") {
			item = strings.TrimSpace(item)
			if item != "" && item != "*" && validation.ValidateNamespaceName(item, false) != nil {
				return fmt.Sprintf("%.70q is not a namespace: list namespaces, separated by commas, or *", item)
			}
		}
	case ingressconfig.NodeLabel, localvolume.AnnotationNoStandbys:
		if value != "true" && value != "false" {
			return fmt.Sprintf("%.70q has no effect: use true or false", value)
		}
	}
	return ""
}
