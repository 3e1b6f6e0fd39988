package prune

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// names reports whether the References of a user name a ConfigMap, Secret or ServiceAccount. In a pod template, only
// the fields that mention the kind count, because containers and labels often have the same name.
func names(user Object, references string, o Object) bool {
	if !o.is("ConfigMap", "Secret", "ServiceAccount") || !strings.Contains(references, o.GetName()+`"`) {
		return false
	}
	words := []string{strings.ToLower(o.Kind.Kind)}
	switch {
	case user.isCustom() && !IsStateless(user.Kind): // Its fields can have any name.
		words = []string{""}
	case user.is("Ingress.networking.k8s.io"):
		words = append(words, "/") // in an annotation's key
	}
	var fields any
	_ = json.Unmarshal([]byte(references), &fields) // Invalid data in a revision names nothing.
	return hasName(fields, "", words, o.GetName())
}

// hasName searches for NAME or NAMESPACE/NAME in the fields whose path contains one of the words.
func hasName(value any, field string, words []string, name string) bool {
	switch value := value.(type) {
	case string:
		return path.Base(value) == name && slices.ContainsFunc(words, func(word string) bool { return strings.Contains(field, word) })
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return hasName(item, field, words, name) })
	case map[string]any:
		for key, item := range value {
			if hasName(item, field+"."+strings.ToLower(key), words, name) {
				return true
			}
		}
	}
	return false
}

// supports reports whether an obsolete object that stays needs o to keep working, although it does not name o.
func supports(o, held Object) bool {
	switch h := held.Object.(type) {
	case *corev1.PersistentVolumeClaim: // Any Secret may have the password or the key of its data.
		return o.is("Secret")
	case *rbacv1.RoleBinding:
		return o.Kind.Kind == h.RoleRef.Kind && o.GetName() == h.RoleRef.Name
	case *appsv1.StatefulSet:
		if o.is("Service") && o.GetName() == h.Spec.ServiceName {
			return true
		}
	}
	template := held.Template()
	if template == nil {
		return false
	}
	switch typed := o.Object.(type) {
	case *corev1.Service:
		return len(typed.Spec.Selector) > 0 && selects(&metav1.LabelSelector{MatchLabels: typed.Spec.Selector}, template)
	case *networkingv1.NetworkPolicy:
		return selects(&typed.Spec.PodSelector, template)
	case *policyv1.PodDisruptionBudget:
		return selects(typed.Spec.Selector, template)
	case *rbacv1.RoleBinding:
		return slices.ContainsFunc(typed.Subjects, func(s rbacv1.Subject) bool {
			return s.Kind == rbacv1.ServiceAccountKind && s.Name == cmp.Or(template.Spec.ServiceAccountName, "default")
		})
	}
	return false
}

func selects(selector *metav1.LabelSelector, template *corev1.PodTemplateSpec) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(labels.Set(template.Labels))
}

// mounts reports whether a user runs pods with the PVC o, now or later. Old revisions and terminating pods do not count.
func mounts(user, o Object) bool {
	isRevision := user.is("ReplicaSet.apps") && len(user.GetOwnerReferences()) > 0
	if !o.is("PersistentVolumeClaim") || isRevision || user.GetDeletionTimestamp() != nil {
		return false
	}
	return usesClaim(user, o.GetName())
}

func usesClaim(user Object, name string) bool {
	if set, ok := user.Object.(*appsv1.StatefulSet); ok {
		for _, claim := range set.Spec.VolumeClaimTemplates {
			if strings.TrimRight(name, "0123456789") == claim.Name+"-"+set.Name+"-" {
				return true
			}
		}
	}
	template := user.Template()
	return template != nil && slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == name
	})
}
