//go:build e2e

package observability_test

import (
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// talker is the arguments of kubectl for a Deployment "web" whose pod prints a line and waits.
func talker(namespace, text string) string {
	return "create deployment web -n " + namespace + ` --image busybox -- sh -c 'trap exit TERM; echo ` + text + `; sleep 1000 & wait'`
}

func TestLogsOutliveTheirPodsAndStayInTheirNamespace(t *testing.T) {
	t.Parallel()
	c, kubectl := sharedCluster(t)
	admin := musterAs(c.Kubeconfig())
	for _, namespace := range []string{"logs-a", "logs-b"} {
		kubectl.Do(t, harness.Step{Args: "create namespace " + namespace})
		kubectl.Do(t, harness.Step{Args: talker(namespace, "timeout in "+namespace)})
	}
	kubeconfig := namespaceUser(t, c, "logs-a", "view")
	user := musterAs(kubeconfig)
	user.Do(t, harness.Step{Args: "logs deploy/web", Want: `^\[web-\S+/busybox\] timeout in logs-a\n?$`, Poll: true})
	user.Do(t, harness.Step{Args: "logs -n logs-b", Want: `forbidden.*pods/log`, Fails: true})
	user.Do(t, harness.Step{Args: "logs deploy/web --grep nothing", Want: `1 pod has logs, but no lines match`})

	kubectl.Do(t, harness.Step{Args: "delete pods --all -n logs-a"})
	user.Do(t, harness.Step{Args: "logs deploy/web --since 2d --grep timeout --prefix=false", Want: `^timeout in logs-a\ntimeout in logs-a\n?$`, Poll: true})

	// A rule with resourceNames allows only that pod.
	named := filepath.Join(t.TempDir(), "kubeconfig")
	kubectl.Do(t, harness.Step{Args: "run once -n logs-b --image busybox --restart Never -- echo done"})
	kubectl.Do(t, harness.Step{Args: "create role once -n logs-b --verb get --resource pods/log --resource-name once"})
	kubectl.Do(t, harness.Step{Args: "create rolebinding once -n logs-b --role once --user logs-once"})
	admin.Output(t, "token", "user", "logs-once", "--ttl", "1h", "--output", named)
	musterAs(named).Do(t, harness.Step{Args: "logs once -n logs-b -o json", Want: `"stream":"stdout","text":"done"`, Poll: true})
	musterAs(named).Do(t, harness.Step{Args: "logs deploy/web -n logs-b", Want: `forbidden`, Fails: true})

	kubectl.Do(t, harness.Step{Args: "delete namespace logs-a"})
	admin.Do(t, harness.Step{Args: "logs deploy/web -n logs-a", Want: `timeout in logs-a`})
	kubectl.Do(t, harness.Step{Args: "create namespace logs-a"})
	kubectl.Do(t, harness.Step{Args: "create rolebinding again -n logs-a --clusterrole view --user logs-a-view"})
	user.Do(t, harness.Step{Args: "logs", Want: `^No logs found in namespace logs-a`})
	admin.Do(t, harness.Step{Args: "logs deploy/web -n logs-a", Want: `timeout in logs-a`})
}
