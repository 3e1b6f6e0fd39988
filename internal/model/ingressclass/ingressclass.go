// Package ingressclass decides which Ingresses Muster serves.
package ingressclass

import (
	"bytes"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// Controller identifies Muster's IngressClasses.
	Controller = "muster.io/ingress"
	// Muster is the IngressClass that Muster creates.
	Muster = "muster"
	// Nginx is served while no other controller claims it.
	Nginx = "nginx"
	// Manager is the field manager of the addresses that Muster writes.
	Manager = "muster-ingress"
)

// Of returns the class of an Ingress, from its spec or the legacy annotation.
func Of(ing *networkingv1.Ingress) string {
	if name := ing.Spec.IngressClassName; name != nil {
		return *name
	}
	return ing.Annotations["kubernetes.io/ingress.class"]
}

// Ours reports whether Muster serves an Ingress, given all IngressClasses. Muster serves an Ingress that no
// class assigns, unless another controller may be serving it: a second path to its backends would bypass that
// controller's access rules. Muster never marks its class as the default, because admission would write the
// name into Ingresses, and a controller installed later would have to compete with it.
func Ours(ing *networkingv1.Ingress, classes []*networkingv1.IngressClass) bool {
	name := Of(ing)
	var ourDefault, other, otherNginx bool
	for _, class := range classes {
		ours := class.Spec.Controller == Controller
		if class.Name == name {
			return ours
		}
		isDefault := class.Annotations[networkingv1.AnnotationIsDefaultIngressClass] == "true"
		ourDefault = ourDefault || (ours && isDefault)
		if !ours && (isDefault || !cameLater(class, classes)) {
			other, otherNginx = true, otherNginx || strings.Contains(class.Spec.Controller, "nginx")
		}
	}
	switch name {
	case "":
		return ourDefault || (!other && !AddressedByAnother(ing))
	case Nginx:
		return !otherNginx && !AddressedByAnother(ing)
	}
	return name == Muster
}

// cameLater reports whether a class is newer than Muster's. Installing a class must not stop served Ingresses.
func cameLater(class *networkingv1.IngressClass, classes []*networkingv1.IngressClass) bool {
	return slices.ContainsFunc(classes, func(c *networkingv1.IngressClass) bool {
		return c.Name == Muster && c.CreationTimestamp.Before(&class.CreationTimestamp)
	})
}

// AddressedByAnother reports whether an Ingress has addresses that Muster did not write.
func AddressedByAnother(ing *networkingv1.Ingress) bool {
	return len(ing.Status.LoadBalancer.Ingress) > 0 && !slices.ContainsFunc(ing.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == Manager && e.FieldsV1 != nil && bytes.Contains(e.FieldsV1.GetRawBytes(), []byte(`"f:ingress"`))
	})
}
