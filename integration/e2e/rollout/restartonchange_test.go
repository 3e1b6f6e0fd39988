//go:build long

package rollout_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// configuredWeb has one pod, which prints its configuration and crashes if the mode is "broken".
const configuredWeb = `
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {mode: slow}}
---
{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {password: one}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: v, projected: {sources: [{secret: {name: password}}]}}]
      containers:
      - name: c
        image: busybox
        command: [sh, -c, 'test $mode = broken && exit 1; echo $mode ` + "`cat /v/password`" + `; touch /ready; trap exit TERM; sleep 1000 & wait']
        readinessProbe: {exec: {command: [test, -e, /ready]}, periodSeconds: 1}
        envFrom: [{configMapRef: {name: settings}}]
        volumeMounts: [{name: v, mountPath: /v}]
`

// The steps are those of docs/how-to/restart-on-change.md.
func TestRestartOnChange(t *testing.T) {
	_, kubectl := harness.NewExampleCluster(t, 1, 1)
	await := func(args, want string) { kubectl.Do(t, harness.Step{Args: args, Want: want, Poll: true}) }
	setMode := func(mode string) {
		kubectl.Output(t, "patch", "configmap", "settings", "-p", `{"data":{"mode":"`+mode+`"}}`)
	}
	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: configuredWeb})
	kubectl.Do(t, harness.Step{Args: "rollout status deployment/web"})
	kubectl.Do(t, harness.Step{Args: "annotate deployment web muster.io/restart-on-change=yes", Want: "configmap/settings,secret/password", Fails: true})
	kubectl.Do(t, harness.Step{Args: "annotate deployment web muster.io/restart-on-change=true"})
	await("get secrets", "restart-on-change-")

	setMode("fast")
	await("events --for deployment/web", "RestartCompleted")
	await("logs -l app=web", `^fast one\s*$`)

	serving := strings.TrimSpace(kubectl.Output(t, "get", "pods", "-l", "app=web", "-o", "name"))
	setMode("broken")
	await("events --for deployment/web", "RestartStalled.*CrashLoopBackOff")
	kubectl.Do(t, harness.Step{Args: "get " + serving, Want: "1/1  Running"})

	setMode("safe")
	kubectl.Output(t, "patch", "secret", "password", "-p", `{"stringData":{"password":"two"}}`)
	await("logs -l app=web", `^safe two\s*$`)
	kubectl.Do(t, harness.Step{Args: "get replicasets -o name", Want: `^\S+\s*$`})

	kubectl.Do(t, harness.Step{Args: "delete deployment web"})
	await("get secrets -o name", `^secret/password\s*$`)
}
