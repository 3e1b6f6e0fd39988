//go:build e2e

package testcluster_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func ownedBy(kind, name string, blocks bool) string {
	const patch = `'{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":%q,"name":%q,"uid":"%[1]s-%[2]s","blockOwnerDeletion":%t}]}}'`
	return fmt.Sprintf(patch, kind, name, blocks)
}

func TestOwnerReferencesPermissionEnforcement(t *testing.T) {
	admin, reader := startEnvtest(t, "", "enable-admission-plugins=OwnerReferencesPermissionEnforcement")
	grant := func(verb, resource string) {
		session(t, admin,
			harness.Step{Args: "create role " + verb + " --verb get," + verb + " --resource " + resource},
			harness.Step{Args: "create rolebinding " + verb + " --user reader --role " + verb},
		)
	}
	const create, patch = "run web --image web --overrides ", "patch pod web -p "
	grant("create", "pods")
	grant("patch", "pods")
	session(t, reader,
		harness.Step{Args: create + ownedBy("Service", "a", true), Want: "you can't set finalizers on: , <nil>", Fails: true},
		harness.Step{Args: create + ownedBy("Service", "a", false)},
		harness.Step{Args: "label pod web owners=unchanged"},
		harness.Step{Args: patch + ownedBy("Service", "b", false), Want: "cannot set an ownerRef on a resource you can't delete", Fails: true},
	)
	grant("delete", "pods")
	grant("update", "services/finalizers,nodes/finalizers --resource-name a")
	session(t, admin, harness.Step{Args: patch + ownedBy("Unknown", "stored", true)})
	session(t, reader,
		harness.Step{Args: patch + ownedBy("Service", "a", true)},
		harness.Step{Args: patch + ownedBy("Service", "b", false)},
		harness.Step{Args: patch + ownedBy("Service", "b", true), Want: "can't set finalizers", Fails: true},
		harness.Step{Args: patch + ownedBy("Node", "a", true), Want: "can't set finalizers", Fails: true}, // A Role does not cover Nodes.
		harness.Step{Args: patch + ownedBy("Unknown", "a", true), Want: `cannot find RESTMapping .* no matches for kind "Unknown"`, Fails: true},
	)
}
