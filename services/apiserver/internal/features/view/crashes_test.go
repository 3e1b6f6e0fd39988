package view_test

import (
	"fmt"
	"testing"
	"time"
)

func TestAProjectWithAnExitedServerIsNotReady(t *testing.T) {
	const completed = "phase: Succeeded, containerStatuses: [{name: db, state: {terminated: {}}}]"
	inBubble(t, func(t *testing.T, c *cluster) {
		blog := inCompose("blog")
		const db = `, annotations: {muster-compose/services: '[{"name": "db", "container": "db"}]'}`
		putPod := func(owner, policy, status string) {
			c.put("pods", "a/db-h-1", fmt.Sprintf(`{metadata: {%s, ownerReferences: [{%s, controller: true}],
				annotations: {muster.io/keep-completed: "true", muster.io/container-options: '{"db": {"restart": {}}}'}},
				spec: {restartPolicy: %s, containers: [{name: db}]}, status: {%s}}`, inCompose("blog, pod-template-hash: h"), owner, policy, status))
		}
		summary := func(condition string) string {
			c.putDeployment("a/web", blog+`, annotations: {muster-compose/services:
				'[{"name": "web", "dependsOn": [{"Service": "db", "Condition": "`+condition+`"}]}]'}`, 1, 1)
			table := c.applications("admin", "")
			defer table.cancel()
			return table.summary()
		}
		c.putJob("a/db", blog+db, "Complete")
		putPod("kind: Job, name: db", "Never", completed)
		equal(t, "a Job that is a server", summary("service_healthy"), "compose:blog Exited 1/2")
		equal(t, "a Job that is a task", summary("service_completed_successfully"), "compose:blog Ready 1/1")

		c.putDeployment("a/db", blog+db, 1, 1)
		putPod("kind: ReplicaSet, name: db-h", "OnFailure", completed)
		equal(t, "a server", summary("service_healthy"), "compose:blog Exited 1/2")
		equal(t, "a task", summary("service_started"), "compose:blog Ready 1/1")

		ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
		putPod("kind: ReplicaSet, name: db-h", "Always", fmt.Sprintf(`phase: Running, conditions: [{type: Ready, status: "True"}],
			containerStatuses: [{name: db, ready: true, restartCount: 3, state: {running: {startedAt: %q}},
			lastState: {terminated: {startedAt: %q, finishedAt: %[1]q}}}]`, ago(time.Second), ago(time.Minute)))
		equal(t, "a server that keeps exiting", summary("service_healthy"), "compose:blog Crashing 1/2")
		equal(t, "a worker", summary(""), "compose:blog Ready 2/2")
	})
}
