//go:build long

package volumes_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// idleSet has pods that write 100 small files and then rest.
const idleSet = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: idle}
spec:
  replicas: %d
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: idle}}
  template:
    metadata: {labels: {app: idle}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: idle
        image: busybox
        command: [sh, -c, 'for i in $(seq 100); do echo $i >/data/$i; done; exec sleep 86400']
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}
`

const (
	idleVolumes = 50
	// idleWindow is a multiple of the standbys' interval.
	idleWindow = 2 * localvolume.DefaultInterval
)

// BenchmarkIdleStandbys reports the percentage of a core that standbys add to a server and two agents together,
// with manual and with automatic failover. It takes about ten minutes.
func BenchmarkIdleStandbys(b *testing.B) {
	c, _ := harness.NewExampleCluster(b, 1, 2)
	c.PipeToKubectl(b, fmt.Sprintf(idleSet, idleVolumes), "apply", "-f", "-")
	c.MustKubectl(b, "rollout", "status", "statefulset/idle", "--timeout=5m")
	c.MustKubectl(b, "annotate", "pv", "--all", localvolume.AnnotationStandby+"=false")
	time.Sleep(localvolume.DefaultInterval) // Leave out the removal of the optional standbys.
	baseline := idleLoad(b, c)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(baseline, "baseline-%core")
	for _, failover := range []string{"manual", "automatic"} {
		c.MustKubectl(b, "annotate", "pv", "--all", "--overwrite", localvolume.AnnotationStandby+"=true", localvolume.AnnotationFailover+"="+failover)
		c.MustKubectl(b, "wait", "pvc", "--all", "--for=condition="+string(localvolume.ConditionStandby), "--timeout=5m")
		time.Sleep(localvolume.DefaultInterval) // Leave out the first copies, and the arming.
		b.ReportMetric(idleLoad(b, c)-baseline, failover+"-%core")

		// Standbys that do nothing must not pass for cheap.
		var claims corev1.PersistentVolumeClaimList
		if err := json.Unmarshal([]byte(c.MustKubectl(b, "get", "pvc", "-o", "json")), &claims); err != nil || len(claims.Items) != idleVolumes {
			b.Fatalf("found %d PVCs: %v", len(claims.Items), err)
		}
		for _, claim := range claims.Items {
			if !slices.ContainsFunc(claim.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
				return c.Type == localvolume.ConditionStandby && time.Since(c.LastProbeTime.Time) < localvolume.DefaultInterval*3/2
			}) {
				b.Errorf("the standby of %s is not current: %v", claim.Name, claim.Status.Conditions)
			}
		}
	}
	placements := c.MustKubectl(b, "get", "pv", "-o", `jsonpath={.items[*].metadata.annotations.muster\.io/placement}`)
	if armed := strings.Count(placements, `"armed":true`); armed != idleVolumes {
		b.Errorf("only %d volumes are armed", armed)
	}
}

// idleLoad returns the percentage of a core that the servers and agents use during idleWindow.
func idleLoad(b *testing.B, c *harness.Cluster) float64 {
	state := c.State(b)
	used := func() (sum time.Duration) {
		for _, member := range state.Members {
			for _, p := range member.Processes {
				if p.Name != "containerd" {
					sum += process.Used(p.PID)
				}
			}
		}
		return sum
	}
	before := used()
	if before == 0 {
		b.Fatal("found no server or agent process")
	}
	time.Sleep(idleWindow)
	return 100 * (used() - before).Seconds() / idleWindow.Seconds()
}
