//go:build e2e

package kubectl_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const busyAutoscaler = `---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: busy}, spec: {minReplicas: 3, maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: busy}, metrics: [{type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 100m}}}]}}
`

// testTop: what is used, and who scales by that. The containers are pretended and take no CPU.
func testTop(t *testing.T, c *cluster) {
	c.take(t, []harness.Step{
		{Args: "create deployment busy --image=nginx --replicas=2", Want: `created`},
		{Args: "rollout status deployment busy", Want: `successfully`},
		{Args: "top nodes", Want: `(?m)^NAME  CPU\(cores\)  CPU(%|\(%\))  MEMORY\(bytes\)  MEMORY(%|\(%\)) *\nnode1  \d+m  \d+%  \d+Mi  \d+% *\nnode2  \d+m `, Poll: true},
		{Args: "top node node2 --no-headers", Want: `^node2  \d+m  \d+%  \d+Mi  \d+% *\n$`},
		{Args: "top pods -l app=busy --sort-by=cpu", Want: `^NAME  CPU\(cores\)  MEMORY\(bytes\) *\nbusy-\S+  0m  0Mi *\nbusy-\S+  0m  0Mi *\n$`, Poll: true},
		{Args: "top pods --containers", Want: `^POD  NAME  CPU\(cores\)  MEMORY\(bytes\) *\nbusy-\S+  nginx  0m  0Mi *\n`},
		{Args: "top pod none", Fails: true, Want: `NotFound`},
		{Args: "get pods.metrics.k8s.io -l app=busy", Want: `^NAME  CPU  MEMORY  WINDOW\nbusy-\S+  0  0  [\d.]+m?s\n`},
		{Args: "auth can-i list pods.metrics.k8s.io --as=eve", Fails: true, Want: `^no\n`},
		{Args: "create rolebinding eve --clusterrole=view --user=eve", Want: `created`},
		{Args: "auth can-i list pods.metrics.k8s.io --as=eve", Want: `^yes\n`, Poll: true},

		{Args: "apply -f -", Want: `created`, Stdin: busyAutoscaler},
		{Args: "get hpa busy", Want: `\nbusy  Deployment/busy  \S*( ?cpu: )?0/100m  3  5  3  \d+s\n`, Poll: true},
		{Args: "describe hpa busy", Want: `(?s)AbleToScale  True .*ScalingActive  True  ValidMetricFound  the HPA was able to successfully calculate a replica count from cpu resource.*SuccessfulRescale .*New size: 3; reason: Current number of replicas below Spec.MinReplicas`, Old: `New size: 3; reason: Current number`, Poll: true},
		{Args: "get deployment busy -o jsonpath={.spec.replicas}", Want: `^3$`},
	})
}
