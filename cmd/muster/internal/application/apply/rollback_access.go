package apply

import (
	"cmp"
	"encoding/json"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// withoutAccess omits the manifests with which a rollback could give revoked access back, and returns their tracked objects.
// Only the revisions of a cluster-wide Git source have roles, bindings and Namespaces. Those that the application still has stay
// as they are. Those that a later revision has pruned return, except for the bindings of users and groups.
func withoutAccess(manifests []manifest.Manifest, namespace string, tracked inventory.Set) (rest []manifest.Manifest, untouched inventory.Set) {
	untouched = inventory.Set{}
	for _, m := range manifests {
		ref := inventory.Ref{Group: m.Group, Kind: m.Kind, Namespace: cmp.Or(m.Namespace, namespace), Name: m.Name}
		if !tracked.Has(ref) {
			ref.Namespace = "" // It may be cluster-scoped.
		}
		grantsAccess := m.Group == rbacv1.GroupName || m.GroupKind().String() == "Namespace"
		switch {
		case grantsAccess && tracked.Has(ref):
			untouched.Insert(ref)
		case !grantsAccess || !bindsUsers(m):
			rest = append(rest, m)
		}
	}
	return rest, untouched
}

func bindsUsers(m manifest.Manifest) bool {
	var binding rbacv1.RoleBinding
	_ = json.Unmarshal(m.JSON, &binding) // The server rejects an invalid object.
	return slices.ContainsFunc(binding.Subjects, func(s rbacv1.Subject) bool { return s.Kind != rbacv1.ServiceAccountKind })
}
