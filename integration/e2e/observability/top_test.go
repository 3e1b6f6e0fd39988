//go:build long

package observability_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestTopForAUserWithOneNamespace(t *testing.T) {
	t.Parallel()
	c, kubectl := sharedCluster(t)
	for _, namespace := range []string{"top-own", "top-other"} {
		kubectl.Output(t, "create", "namespace", namespace)
		kubectl.Output(t, "create", "deployment", namespace, "--image", "jwilder/whoami", "-n", namespace)
	}
	admin, user := musterAs(c.Kubeconfig()), musterAs(namespaceUser(t, c, "top-own", "view"))
	admin.Do(t, harness.Step{Args: "top deploy/top-other -n top-other -o json", Want: `"cpu": \[`, Poll: true})
	admin.Do(t, harness.Step{Args: "top nodes", Want: `node1  \d`, Poll: true})
	user.Do(t, harness.Step{Args: "top deploy/top-own --width 80", Want: `(?s)Deployment top-own/top-own.*CPU.*Memory.*┤`, Poll: true})
	user.Do(t, harness.Step{Args: "top -A", Want: `^NAMESPACE.*\ntop-own  deployment/top-own  \d+m.*\n$`, Poll: true})
	user.Do(t, harness.Step{Args: "top deploy/top-other -n top-other", Want: `no metrics|cannot get`, Fails: true})
}
