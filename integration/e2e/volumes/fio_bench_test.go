//go:build long

package volumes_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fioPod runs the host's fio in a chroot, where /mnt is a volume and /srv is a plain directory on the same disk.
const fioPod = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: fio}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 512Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: fio}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: fio
    image: busybox
    command: [sleep, "86400"]
    volumeMounts: [{name: host, mountPath: /host}, {name: volume, mountPath: /host/mnt}, {name: plain, mountPath: /host/srv}]
  volumes:
  - {name: host, hostPath: {path: /}}
  - {name: volume, persistentVolumeClaim: {claimName: fio}}
  - {name: plain, hostPath: {path: %s, type: DirectoryOrCreate}}
`

// BenchmarkIOBetweenSnapshots compares a volume that has a new snapshot with a plain directory on the same file
// system. The target for "ratio" is 0.95. Each job runs for two seconds after the snapshot, so it pays for the
// copy-on-write of nearly every block that it touches. Run it with -benchtime 5x; it needs fio on the host.
func BenchmarkIOBetweenSnapshots(b *testing.B) {
	for _, kind := range []string{"ext4", "xfs", "btrfs"} {
		b.Run(kind, func(b *testing.B) {
			c := newFioCluster(b, kind)
			for _, job := range [][]string{
				{"--name=commit", "--rw=randwrite", "--bs=8k", "--fdatasync=1"},
				{"--name=random-write", "--rw=randwrite", "--bs=4k", "--direct=1"},
				{"--name=random-read", "--rw=randread", "--bs=4k", "--direct=1"},
				{"--name=sequential-write", "--rw=write", "--bs=1m", "--direct=1"},
			} {
				b.Run(strings.TrimPrefix(job[0], "--name="), func(b *testing.B) { c.compare(b, job) })
			}
		})
	}
}

func newFioCluster(b *testing.B, kind string) diskCluster {
	c := newDiskCluster(b, kind, 1)
	c.PipeToKubectl(b, fmt.Sprintf(fioPod, filepath.Join(c.disk("node1"), ".plain")), "apply", "-f", "-")
	c.MustKubectl(b, "wait", "--for=condition=Ready", "pod/fio", "--timeout=2m")
	for _, dir := range []string{"/mnt", "/srv"} {
		c.fio(b, dir, "--name=fill", "--rw=write", "--bs=1m", "--end_fsync=1")
	}
	return c
}

func (c diskCluster) compare(b *testing.B, job []string) {
	job = append(slices.Clone(job), "--time_based", "--runtime=2")
	iops := map[string][]float64{}
	order := []string{"/mnt", "/srv"}
	for b.Loop() {
		c.MustKubectl(b, "delete", "volumesnapshots", "--all")
		c.muster(b, "volume", "snapshot", "fio")
		for _, dir := range order {
			c.MustExec(b, "node1", "sync", "-f", c.disk("node1"))
			iops[dir] = append(iops[dir], c.fio(b, dir, job...))
		}
		slices.Reverse(order) // Neither directory always follows the snapshot.
	}
	median := func(dir string) float64 { return slices.Sorted(slices.Values(iops[dir]))[len(iops[dir])/2] }
	b.ReportMetric(median("/mnt"), "volume-IOPS")
	b.ReportMetric(median("/srv"), "plain-IOPS")
	b.ReportMetric(median("/mnt")/median("/srv"), "ratio")
}

// fio runs a job in the pod, and returns its I/O operations per second.
func (c diskCluster) fio(b *testing.B, dir string, job ...string) float64 {
	out := c.MustKubectl(b, append([]string{
		"exec", "fio", "--", "chroot", "/host", "/usr/bin/fio", "--output-format=json", "--size=256m", "--filename=" + dir + "/file",
	}, job...)...)
	var result struct {
		Jobs []struct{ Read, Write struct{ IOPS float64 } }
	}
	if err := json.Unmarshal([]byte(out), &result); err != nil || len(result.Jobs) != 1 {
		b.Fatalf("decode fio's output: %v\n%s", err, out)
	}
	return result.Jobs[0].Read.IOPS + result.Jobs[0].Write.IOPS
}
