package auth

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/buildimage"
	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// AllowsPath reports whether a user may send a non-resource request.
func (a *Authorizer) AllowsPath(user access.User, verb, path string) bool {
	allowed, _ := a.Decide(Request{User: user, Verb: verb, Path: path})
	return allowed
}

// UsesImagesOf reports whether the private images of a namespace are for a user. A node needs a pod with such an image.
// Anyone else must be allowed to create pods in the namespace, and could then run the images anyway.
func (a *Authorizer) UsesImagesOf(user access.User, owner string) bool {
	if user.Role() != accessv1.Role_ROLE_NODE {
		allowed, _ := a.Decide(Request{User: user, Verb: "create", Resource: corev1.Resource("pods"), Namespace: owner})
		return allowed
	}
	isOwned := func(image string) bool {
		namespace, private := buildimage.Owner(image)
		return private && namespace == owner
	}
	for _, namespace := range []string{owner, ""} { // A restored copy of a namespace keeps the images of the original.
		for pod := range podsOn(a.store.View(), user.NodeName(), namespace) {
			_, isMirror := pod.Annotations[corev1.MirrorPodAnnotationKey] // A node can create such a pod itself.
			if !isMirror && slices.ContainsFunc(buildimage.In(&pod.Spec), isOwned) {
				return true
			}
		}
	}
	return false
}
