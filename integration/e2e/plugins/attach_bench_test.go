//go:build long

package plugins_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/loopdriver"
	"github.com/musterhq/muster/internal/testing/poll"
)

// agentlessNode is a node on which volumes are attached, but never mounted.
const agentlessNode = `
apiVersion: v1
kind: Node
metadata: {name: %[1]s, annotations: {volumes.kubernetes.io/controller-managed-attach-detach: "true"}}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: %[1]s}
spec: {drivers: [{name: loop.csi.test, nodeID: %[1]s}]}
---
`

const boundPod = `
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  nodeName: %[2]s
  tolerations: [{operator: Exists}]
  containers: [{name: c, image: busybox}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]
---
`

// BenchmarkAttach measures from the creation of pods, each with a bound PVC and twenty to a node, until every
// node's status lists its volumes as attached.
func BenchmarkAttach(b *testing.B) {
	for _, volumes := range []int{1000, 10000} {
		b.Run(fmt.Sprint(volumes), func(b *testing.B) {
			for range b.N {
				benchmarkAttach(b, volumes)
			}
		})
	}
}

func benchmarkAttach(b *testing.B, volumes int) {
	b.StopTimer()
	driver := loopdriver.New(b)
	c, _ := harness.NewExampleCluster(b, 1, 1)
	driver.Install(b, c)
	var setup, pods strings.Builder
	for i := range volumes {
		name, node := fmt.Sprint("v", i), fmt.Sprint("n", i/20)
		if i%20 == 0 {
			driver.AddNode(b, node)
			fmt.Fprintf(&setup, agentlessNode, node)
		}
		_, manifest := driver.Provision(b, name, "Filesystem")
		setup.WriteString(manifest)
		fmt.Fprintf(&pods, boundPod, name, node)
	}
	c.PipeToKubectl(b, setup.String(), "create", "--validate=false", "-f", "-")
	poll.True(b, "the PVCs are bound", func() bool { return strings.Count(c.MustKubectl(b, "get", "pvc"), "Bound") == volumes })

	b.StartTimer()
	c.PipeToKubectl(b, pods.String(), "create", "--validate=false", "-f", "-")
	poll.True(b, "the driver has attached the volumes", func() bool {
		attached, _ := filepath.Glob(filepath.Join(driver.Pool, "*.attached"))
		return len(attached) == volumes
	})
	poll.True(b, "the nodes list the volumes", func() bool {
		return strings.Count(c.MustKubectl(b, "get", "nodes", "-o", "jsonpath={.items[*].status.volumesAttached}"), loopdriver.Name) == volumes
	})
	b.StopTimer()
}
