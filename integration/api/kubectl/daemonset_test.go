//go:build e2e

package kubectl_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const daemon = `---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: log, annotations: {kubernetes.io/change-cause: first}}, spec: {selector: {matchLabels: {app: log}}, template: {metadata: {labels: {app: log, in: $NS}}, spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: nginx}]}}}}
`

// testDaemonSets: the revisions of a DaemonSet, and what is waited for.
func testDaemonSets(t *testing.T, c *cluster) {
	c.take(t, []harness.Step{
		{Args: "create -f -", Stdin: daemon, Want: `^daemonset.apps/log created\n$`},
		{Args: "rollout status ds/log", Want: `daemon set "log" successfully rolled out\n$`},
		{Args: "get ds", Want: `^NAME  DESIRED  CURRENT  READY  UP-TO-DATE  AVAILABLE  NODE SELECTOR  AGE\nlog  2  2  2  2  2  <none>  \d+s\n$`},
		{Args: "get pods -l app=log -o jsonpath={.items[*].spec.nodeName}", Want: `^node1 node2$|^node2 node1$`},
		{Args: "rollout history ds/log", Want: `^daemonset.apps/log \nREVISION  CHANGE-CAUSE\n1  first\n\n$`},
		{Args: "rollout undo ds/log", Fails: true, Want: `^error: no last revision to roll back to\n$`},
		{Args: "annotate ds log kubernetes.io/change-cause=second --overwrite", Want: `annotated`},
		{Args: "set image ds/log main=busybox", Want: `image updated`},
		{Args: "rollout status ds/log", Want: `successfully rolled out`},
		{Args: "rollout history ds/log", Want: `^daemonset.apps/log \nREVISION  CHANGE-CAUSE\n1  first\n2  second\n\n$`},
		{Args: "rollout history ds/log --revision=1", Want: `(?s)^daemonset.apps/log with revision #1\nPod Template:\n.*Image:\s+nginx\n`},
		{Args: "rollout undo ds/log --to-revision=2", Want: `^daemonset.apps/log skipped rollback \(current template already matches revision 2\)\n$`, Old: `rolled back`},
		{Args: "rollout undo ds/log", Want: `^daemonset.apps/log rolled back\n$`},
		{Args: "rollout status ds/log", Want: `successfully rolled out`},
		{Args: "rollout history ds/log", Want: `^daemonset.apps/log \nREVISION  CHANGE-CAUSE\n2  second\n3  first\n\n$`},
		{Args: "get pods -l app=log -o jsonpath={.items[*].spec.containers[0].image}", Want: `^nginx nginx$`, Poll: true},
		{Args: "rollout restart ds/log", Want: `^daemonset.apps/log restarted\n$`},
		{Args: "rollout status ds/log", Want: `successfully rolled out`},
		{Args: "get controllerrevisions", Want: `^NAME  CONTROLLER  REVISION  AGE\n(log-\S+  daemonset.apps/log  [234]  \S+\n){3}$`},
		{Args: "describe ds log", Want: `(?s)Desired Number of Nodes Scheduled: 2\nCurrent Number of Nodes Scheduled: 2\nNumber of Nodes Scheduled with Up-to-date Pods: 2\nNumber of Nodes Scheduled with Available Pods: 2\nNumber of Nodes Misscheduled: 0\nPods Status:  2 Running / 0 Waiting / 0 Succeeded / 0 Failed\n.*Events:.*SuccessfulCreate .* Created pod: log-.*SuccessfulDelete .* Deleted pod: log-`, Poll: true},
		{Args: "delete ds log --cascade=orphan", Want: `deleted`},
		{Args: "get pods -l app=log --no-headers", Want: `^(log-\S+  1/1  Running .*\n){2}$`},
		{Args: "apply -f -", Stdin: daemon, Want: `created`},
		{Args: "rollout status ds/log", Want: `successfully rolled out`},
		{Args: "delete ds log --cascade=foreground", New: true, Want: `deleted`},
		{Args: "delete ds log --ignore-not-found", Want: `deleted|^$`},
		{Args: "get pods,controllerrevisions", Want: `^No resources found in $NS namespace.\n$`, Poll: true},
	})
}
