package apply

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

func TestRollbackGivesNoAccessBack(t *testing.T) {
	const rbac = "rbac.authorization.k8s.io"
	manifests, err := manifest.Source{}.Parse([]byte(`
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: narrowed}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: user}, subjects: [{kind: User, name: alice}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: app}, subjects: [{kind: ServiceAccount, name: app}]}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}
`), "revision")
	if err != nil {
		t.Fatal(err)
	}
	namespace := inventory.Ref{Kind: "Namespace", Name: "shop"}
	role := inventory.Ref{Group: rbac, Kind: "Role", Namespace: "shop", Name: "narrowed"}
	tracked := inventory.Set{}
	tracked.Insert(namespace, role, inventory.Ref{Kind: "ConfigMap", Namespace: "shop", Name: "settings"})
	rest, untouched := withoutAccess(manifests, "shop", tracked)
	if len(rest) != 2 || rest[0].Name != "app" || rest[1].Name != "settings" {
		t.Errorf("the rollback applies %v", rest)
	}
	if len(untouched) != 2 || !untouched.Has(namespace) || !untouched.Has(role) {
		t.Errorf("the rollback keeps %v", untouched)
	}
}
