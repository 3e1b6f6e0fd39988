//go:build long

package observability_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// deletedShop has two Deployments with a volume each. The container of web crashes on its first start, and that of
// db logs what it finds on its volume.
const deletedShop = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Secret, metadata: {name: credentials}, stringData: {password: hunter2}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: uploads}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: busybox, command: ["true"]}]}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: v, persistentVolumeClaim: {claimName: uploads}}]
      containers:
      - name: c
        image: busybox
        command: [sh, -c, 'test -e /v/ran || { touch /v/ran; echo panic: timeout; exit 3; }; trap exit TERM; sleep 1000 & wait']
        envFrom: [{secretRef: {name: credentials}}]
        volumeMounts: [{name: v, mountPath: /v}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: c
        image: busybox
        command: [sh, -c, 'cat /v/orders; echo three orders >/v/orders; trap exit TERM; sleep 1000 & wait']
        volumeMounts: [{name: v, mountPath: /v}]
`

// The steps are those of "Volumes outside the trash" in docs/reference/restores.md.
func TestRecoverDeletedNamespace(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 3, 1)
	muster := musterAs(c.Kubeconfig())
	restart := func(target string) {
		c.MustDev(t, "kill", target)
		c.MustDev(t, "start", target)
		kubectl.Do(t, harness.Step{Args: "get --raw /readyz", Poll: true})
	}
	muster.Do(t, harness.Step{Args: "apply --atomic -n shop -f -", Stdin: deletedShop})
	kubectl.Do(t, harness.Step{Args: "get job migrate -n shop", Want: "Complete", Poll: true})
	kubectl.Do(t, harness.Step{Args: "get pods -n shop -l app=db", Want: "1/1  Running", Poll: true})
	kubectl.Do(t, harness.Step{Args: "get pods -n shop -l app=web", Want: "1/1  Running  1", Poll: true})
	kubectl.Do(t, harness.Step{Args: "delete pods -n shop -l app=web"})
	kubectl.Do(t, harness.Step{Args: "get pods -n shop -l app=web", Want: "1/1  Running  0", Poll: true})
	volume := strings.TrimSpace(kubectl.Output(t, "get", "pvc", "data", "-n", "shop", "-o", "jsonpath={.spec.volumeName}"))
	kubectl.Output(t, "patch", "pv", volume, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)

	uploads := strings.TrimSpace(kubectl.Output(t, "get", "pvc", "uploads", "-n", "shop", "-o", "jsonpath={.spec.volumeName}"))
	kubectl.Output(t, "annotate", "pv", uploads, "muster.io/trash-days=0")

	restart("node1/agent")
	kubectl.Do(t, harness.Step{Args: "delete namespace shop --wait=false"})
	leader := regexp.MustCompile(`(?m)^(\S+) +leader`).FindStringSubmatch(muster.Output(t, "member"))
	if leader == nil {
		t.Fatal("the cluster has no leader")
	}
	restart(leader[1])
	kubectl.Do(t, harness.Step{Args: "get namespace shop", Want: "NotFound", Fails: true, Poll: true})

	muster.Do(t, harness.Step{Args: "history namespace/shop", Want: `^Change \d+ at .* by \S*admin.*\n=== namespace/shop: deleted`, Poll: true})
	muster.Do(t, harness.Step{Args: "logs deploy/web -n shop --since 1d --grep timeout", Want: "panic: timeout", Poll: true})
	muster.Do(t, harness.Step{Args: "history deploy/web -n shop --exits", Want: "container c exited with code 3"})
	muster.Do(t, harness.Step{Args: "events deploy/web -n shop", Want: "Started"})

	out := muster.Output(t, "undo", "namespace/shop", "--yes")
	_, missing, _ := strings.Cut(out, "Cannot be restored:")
	for _, want := range []string{"persistentvolumeclaim/uploads: Not restored",
		"deployment/web: Restored with 0 replicas", "job/migrate: Not restored, because it had finished"} {
		if !regexp.MustCompile(want).MatchString(missing) {
			t.Errorf("the undo does not report %q:\n%s", want, out)
		}
	}
	kubectl.Do(t, harness.Step{Args: "logs deploy/db -n shop", Want: "three orders", Poll: true})
	kubectl.Do(t, harness.Step{Args: "get deployment web -n shop -o jsonpath={.spec.replicas}", Want: "^0"})
	kubectl.Do(t, harness.Step{Args: "get jobs -n shop", Want: "No resources found"})

	kubectl.Do(t, harness.Step{Args: "get secret credentials -n shop -o jsonpath={.data.password}", Want: "^aHVudGVyMg=="})
	kubectl.Do(t, harness.Step{Args: "create -f -", Stdin: muster.Output(t, "undo", "namespace/shop", "--skipped", "--only", "pvc/uploads")})
	kubectl.Do(t, harness.Step{Args: "scale deployment/web -n shop --replicas=1"})
	kubectl.Do(t, harness.Step{Args: "get pods -n shop -l app=web", Want: "1/1  Running", Poll: true})
}
