package auth

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// AuthorizeChange makes the checks that need the objects: a node accesses only its own objects, no caller
// escalates privileges, and only administrators control an upgrade. old is nil for a new object, and obj is
// nil for a read or deletion. When a subresource is created, obj is the subresource and old its parent.
func (a *Authorizer) AuthorizeChange(r Request, old, obj metav1.Object) error {
	if err := guardUpgrade(r, old, obj); err != nil {
		return err
	}
	if r.Resource.Group == rbacGroup && obj != nil {
		return a.confirmGrant(r, old, obj)
	}
	if secret, ok := obj.(*corev1.Secret); ok && r.User.Role() == accessv1.Role_ROLE_CONTROLLER_MANAGER && (old == nil || r.Verb == "update") {
		return restrictSecretWrite(r, secret)
	}
	if claim, ok := obj.(*resourcev1.ResourceClaim); ok && r.Subresource == "status" && old != nil {
		return a.authorizeClaimStatus(r, old.(*resourcev1.ResourceClaim), claim)
	}
	if r.User.Role() != accessv1.Role_ROLE_NODE {
		return nil
	}
	if r.Verb == "get" {
		return restrictNodeRead(r, old)
	}
	if why := a.restrictNodeWrite(r, old, obj); why != "" {
		return apierrors.NewForbidden(r.Resource, r.Name, errors.New(why))
	}
	return nil
}

// restrictSecretWrite limits the controller manager to the ingress proxies' Secrets, TLS Secrets, ACME
// Secrets and the records of restarts on configuration changes.
func restrictSecretWrite(r Request, s *corev1.Secret) error {
	switch {
	case s.Type == corev1.SecretTypeTLS,
		s.Type == configrestart.SecretType && strings.HasPrefix(s.Name, configrestart.SecretPrefix),
		s.Type == ingressconfig.SecretType && r.Namespace == ingressconfig.Namespace,
		s.Type == ingressconfig.ACMESecretType && r.Namespace == metav1.NamespaceSystem:
		return nil
	}
	return apierrors.NewForbidden(r.Resource, r.Name, fmt.Errorf("the controller manager cannot write secrets of type %q in this namespace", s.Type))
}

// restrictNodeRead denies a node's read of another node's pod or event.
func restrictNodeRead(r Request, obj metav1.Object) error {
	node := r.User.NodeName()
	switch o := obj.(type) {
	case *corev1.Pod:
		if o.Spec.NodeName != node {
			return forbidden(r, unrelated(node))
		}
	case *corev1.Event:
		if o.Source.Host != node {
			return forbidden(r, unrelated(node))
		}
	}
	return nil
}

// restrictNodeWrite returns why a node may not make the change, in the wording of Kubernetes' NodeRestriction
// admission plugin, or "" if it may.
func (a *Authorizer) restrictNodeWrite(r Request, old, obj metav1.Object) string {
	node := r.User.NodeName()
	switch r.Resource.String() {
	case "pods":
		return a.nodePod(r, node, asPod(old), obj)
	case "nodes":
		was, _ := old.(*corev1.Node)
		now, _ := obj.(*corev1.Node)
		if r.Verb == "delete" && was != nil && r.Name == node {
			return restrictedDeletion(node, was)
		}
		return cmp.Or(restrictedNode(node, r.Name, was, now), a.restrictedHostname(node, was, now))
	case "events", "events.events.k8s.io":
		for _, o := range []metav1.Object{old, obj} {
			if event, ok := o.(*corev1.Event); ok && event != nil && event.Source.Host != node {
				return fmt.Sprintf("node %q can only act on events with source.host set to itself", node)
			}
		}
	case "leases.coordination.k8s.io":
		return ownByName(r, node, obj, "can only access node lease with the same name as the requesting node")
	case "csinodes.storage.k8s.io":
		return ownByName(r, node, obj, "can only access CSINode with the same name as the requesting node")
	case "serviceaccounts":
		if request, ok := obj.(*authenticationv1.TokenRequest); ok && request != nil {
			return a.nodeToken(r, node, &request.Spec)
		}
	case podCertificateRequests:
		return a.nodeCertificate(r, node, obj)
	case resourceSlices:
		return restrictedSlice(r, node, old, obj)
	case "persistentvolumeclaims":
		return cmp.Or(restrictedClaim(r, node, old, obj), a.restrictedReceiver(r, node, old, obj))
	case "persistentvolumes":
		return a.restrictedVolume(node, old, obj)
	case "csistoragecapacities.storage.k8s.io":
		return a.restrictedCapacity(node, obj)
	}
	return ""
}

func asPod(o metav1.Object) *corev1.Pod {
	pod, _ := o.(*corev1.Pod)
	return pod
}

func ownByName(r Request, node string, obj metav1.Object, why string) string {
	if (r.Verb == "create" && obj != nil && obj.GetName() != node) || (r.Verb != "create" && r.Name != node) {
		return why
	}
	return ""
}

// nodePod allows a node to create mirror pods, and to update the status of, evict and delete the pods that
// are bound to it.
func (a *Authorizer) nodePod(r Request, node string, old *corev1.Pod, obj metav1.Object) string {
	own := old != nil && old.Spec.NodeName == node
	switch {
	case r.Subresource == "status":
		return nodePodStatus(node, own, old, asPod(obj))
	case r.Subresource == "eviction":
		if !own {
			return fmt.Sprintf("node %s can only evict pods with spec.nodeName set to itself", node)
		}
	case r.Subresource != "":
		return fmt.Sprintf("unexpected pod subresource %q, only 'status' and 'eviction' are allowed", r.Subresource)
	case r.Verb == "delete":
		if !own {
			return fmt.Sprintf("node %q can only delete pods with spec.nodeName set to itself", node)
		}
	case r.Verb == "create":
		return a.mirrorPod(node, asPod(obj))
	default:
		return fmt.Sprintf("unexpected operation %q, node %q can only create and delete mirror pods", "UPDATE", node)
	}
	return ""
}

// mirrorPod returns why a node may not create a pod, or "". The pod must be a mirror pod, and must not give
// the node access to other objects.
func (a *Authorizer) mirrorPod(node string, pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	if _, mirror := pod.Annotations[corev1.MirrorPodAnnotationKey]; !mirror {
		return fmt.Sprintf("pod does not have %q annotation, node %q can only create mirror pods", corev1.MirrorPodAnnotationKey, node)
	}
	if pod.Spec.NodeName != node {
		return fmt.Sprintf("node %q can only create pods with spec.nodeName set to itself", node)
	}
	if why := a.mirrorOwner(node, pod.OwnerReferences); why != "" {
		return why
	}
	if named := pod.Spec.ServiceAccountName; named != "" && named != "default" { // "default" is set automatically.
		return fmt.Sprintf("node %q can not create pods that reference a service account", node)
	}
	for _, what := range []string{"secrets", "configmaps", "persistentvolumeclaims", trustBundles, podCertificates} {
		if Refers(pod, what, "") {
			return fmt.Sprintf("node %q can not create pods that reference %s", node, what)
		}
	}
	if len(pod.Spec.ResourceClaims) > 0 {
		return fmt.Sprintf("node %q can not create pods that reference resourceclaims", node)
	}
	if slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.CSI != nil }) {
		return fmt.Sprintf("node %q can not create pods that reference csidrivers (via CSI volumes)", node)
	}
	return ""
}

func (a *Authorizer) mirrorOwner(node string, owners []metav1.OwnerReference) string {
	if len(owners) > 1 {
		return fmt.Sprintf("node %q can only create pods with a single owner reference set to itself", node)
	}
	if len(owners) == 0 || owners[0].APIVersion != "v1" || owners[0].Kind != "Node" || owners[0].Name != node {
		return fmt.Sprintf("node %q can only create pods with an owner reference set to itself", node)
	}
	owner := owners[0]
	if owner.Controller == nil || !*owner.Controller {
		return fmt.Sprintf("node %q can only create pods with a controller owner reference set to itself", node)
	}
	if owner.BlockOwnerDeletion != nil && *owner.BlockOwnerDeletion {
		return fmt.Sprintf("node %q must not set blockOwnerDeletion on an owner reference", node)
	}
	var stored corev1.Node
	e, ok := a.store.View().Get(state.Key{Resource: "nodes", Name: node})
	if !ok || stored.Unmarshal(e.Value()) != nil {
		return fmt.Sprintf("error looking up node %s to verify uid: nodes %q not found", node, node)
	}
	if stored.UID != owner.UID {
		return fmt.Sprintf("node %s UID mismatch: expected %s got %s", node, owner.UID, stored.UID)
	}
	return ""
}
