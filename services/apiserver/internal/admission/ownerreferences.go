package admission

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

const ownerReferencesPlugin = "OwnerReferencesPermissionEnforcement"

// ownerReferences keeps users from deleting an object, or delaying its deletion, through the garbage collector. Its
// messages end as Kubernetes' do, with the authorizer's nil error.
type ownerReferences struct{ authorizer *auth.Authorizer }

func (o ownerReferences) check(r *Request) error {
	owners := r.Object.GetOwnerReferences()
	var stored []metav1.OwnerReference
	if r.Operation == Update {
		stored = r.Old.GetOwnerReferences()
	}
	if equality.Semantic.DeepEqual(owners, stored) {
		return nil
	}
	if r.Operation == Update {
		allowed, reason := o.authorizer.Decide(auth.Request{
			User: r.User, Verb: "delete", Resource: r.seen().GroupResource(), Subresource: r.Subresource, Namespace: r.Namespace, Name: r.Name,
		})
		if !allowed {
			return r.deny("cannot set an ownerRef on a resource you can't delete: " + reason + ", <nil>")
		}
	}
	blocked := map[types.UID]bool{}
	for _, owner := range stored {
		if ptr.Deref(owner.BlockOwnerDeletion, false) {
			blocked[owner.UID] = true
		}
	}
	for _, owner := range owners {
		if !ptr.Deref(owner.BlockOwnerDeletion, false) || blocked[owner.UID] {
			continue
		}
		if err := o.checkBlocking(r, owner); err != nil {
			return err
		}
	}
	return nil
}

// checkBlocking requires the permission to update the owner's finalizers. For an unknown kind, it must cover all resources.
func (o ownerReferences) checkBlocking(r *Request, owner metav1.OwnerReference) error {
	request := auth.Request{User: r.User, Verb: "update", Resource: schema.GroupResource{Group: "*", Resource: "*"}, Subresource: "finalizers", Name: "*"}
	gvk := schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind)
	kind, known := r.Kinds.ByKind(gvk)
	if known {
		request.Resource = kind.GroupResource()
		request.Name = owner.Name
	}
	if known && kind.Namespaced {
		request.Namespace = r.Namespace
	}
	allowed, reason := o.authorizer.Decide(request)
	if allowed {
		return nil
	}
	if known {
		return r.deny("cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on: " + reason + ", <nil>")
	}
	cause := &meta.NoKindMatchError{GroupKind: gvk.GroupKind(), SearchedVersions: []string{gvk.Version}}
	return r.Forbidden(fmt.Errorf("cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion %s Kind %s: %w",
		owner.APIVersion, owner.Kind, cause))
}
