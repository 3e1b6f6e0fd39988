// Package node defines Node and RuntimeClass.
package node

import (
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
)

// Node defines the Node kind.
func Node() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.NodeList{}, registry.Definition[*corev1.Node]{
		ShortNames: []string{"no"},
		// A node registers itself together with its status.
		Status: true, StatusAtCreate: true,
		Admission: []string{"TaintNodesByCondition", "BackedUpHostPaths"},

		Default:  defaultNode,
		Validate: validateNode,
		Ratcheted: func(obj *corev1.Node) field.ErrorList {
			return append(validateFamilies(obj), validateDeclaredFeatures(obj)...)
		},
		RatchetedStatus: validateDeclaredFeatures,
		ValidateUpdate:  validateNodeUpdate,
		// Kubernetes has removed dynamic kubelet configuration, and clears its status.
		PrepareStatusUpdate:  func(obj, _ *corev1.Node) { obj.Status.Config = nil },
		ValidateStatusUpdate: validateNodeStatusUpdate,

		Fields: func(obj *corev1.Node) fields.Set {
			return fields.Set{"spec.unschedulable": strconv.FormatBool(obj.Spec.Unschedulable)}
		},
		Columns:      nodeColumns(),
		Subresources: []registry.Subresource{registry.ProxySubresource("NodeProxyOptions")},
	})
}

func defaultNode(obj *corev1.Node) {
	if obj.Status.Allocatable == nil && obj.Status.Capacity != nil {
		obj.Status.Allocatable = obj.Status.Capacity.DeepCopy()
	}
	resourcelist.Round(obj.Status.Capacity)
	resourcelist.Round(obj.Status.Allocatable)
	// podCIDR is the first of podCIDRs; clients may write either, and podCIDR wins.
	switch {
	case obj.Spec.PodCIDR == "" && len(obj.Spec.PodCIDRs) > 0:
		obj.Spec.PodCIDR = obj.Spec.PodCIDRs[0]
	case obj.Spec.PodCIDR != "" && (len(obj.Spec.PodCIDRs) == 0 || obj.Spec.PodCIDRs[0] != obj.Spec.PodCIDR):
		obj.Spec.PodCIDRs = []string{obj.Spec.PodCIDR}
	}
}
