//go:build long

package volumes_test

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
)

var pgbenchScale = flag.Int("pgbench-scale", 70, "size of the database, in units of 15 MB")

// postgresClaim takes a name and a data source.
const postgresClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %s}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}, dataSource: %s}
`

// postgresPod runs the host's PostgreSQL in a chroot, with its tables and its WAL on separate volumes. It takes
// the pod's name, the prefix of its PVCs, and a script.
const postgresPod = `
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 0
  containers:
  - name: postgres
    image: busybox
    env: [{name: PGDATA, value: /mnt/data}, {name: PGHOST, value: 127.0.0.1}]
    command: [chroot, /host, /usr/bin/setpriv, --reuid=postgres, --regid=postgres, --clear-groups,
      /usr/bin/env, "PATH=/usr/lib/postgresql/15/bin:/usr/bin", bash, -ec, %[3]q]
    volumeMounts: [{name: host, mountPath: /host}, {name: data, mountPath: /host/mnt}, {name: wal, mountPath: /host/srv}]
  volumes:
  - {name: host, hostPath: {path: /}}
  - {name: data, persistentVolumeClaim: {claimName: %[2]s-data}}
  - {name: wal, persistentVolumeClaim: {claimName: %[2]s-wal}}
`

const (
	startPostgres = `pg_ctl start -t 600 -o "-k '' -c max_wal_size=256MB -c dynamic_shared_memory_type=sysv"; `
	loadPostgres  = `initdb -k -N -X /srv/wal; ` + startPostgres + `pgbench -i -q -s %d; exec pgbench -c 4 -R 500 -P 5 -T 7200`
	// Each transaction adds the same amount to both tables.
	checkPostgres = `rm /mnt/data/postmaster.pid; ` + startPostgres + `pg_amcheck --install-missing --heapallindexed postgres
psql -Atc "select (select sum(abalance) from pgbench_accounts) = (select sum(delta) from pgbench_history)" | grep -x t`
)

// BenchmarkPostgres takes snapshots of PostgreSQL under pgbench. It checks each snapshot, a restored backup and a
// promoted standby with pg_amcheck. Run it with -benchtime 10x; it needs PostgreSQL 15 on the host, and 8 GB of disk.
func BenchmarkPostgres(b *testing.B) {
	for _, kind := range []string{"btrfs", "xfs", "ext4"} {
		b.Run(kind, func(b *testing.B) {
			c := newDiskCluster(b, kind, 2, "--extra-server-flag=--backup-to="+b.TempDir())
			c.MustKubectl(b, "cordon", "node2")
			for _, claim := range []string{"db-data", "db-wal"} {
				c.PipeToKubectl(b, fmt.Sprintf(postgresClaim, claim, "null"), "apply", "-f", "-")
			}
			c.PipeToKubectl(b, fmt.Sprintf(postgresPod, "db", "db", fmt.Sprintf(loadPostgres, *pgbenchScale)), "apply", "-f", "-")
			c.awaitPod(b, "db", func(string) bool { return strings.Contains(c.MustKubectl(b, "logs", "db", "--tail=20"), "progress:") })
			var pauses []time.Duration
			taken := 0
			for b.Loop() {
				taken++
				if pause, ok := c.checkSnapshot(b, fmt.Sprint("s", taken)); ok {
					pauses = append(pauses, pause)
				}
			}
			b.ReportMetric(float64(taken-len(pauses)), "failures")
			slices.Sort(pauses)
			if len(pauses) > 0 {
				b.ReportMetric(pauses[len(pauses)/2].Seconds(), "median-pause-s")
				b.ReportMetric(slices.Max(pauses).Seconds(), "max-pause-s")
			}
			c.checkBackup(b)
			c.checkStandby(b)
		})
	}
}

// awaitPod waits until a pod has started and done is true for its phase.
func (c diskCluster) awaitPod(b *testing.B, pod string, done func(phase string) bool) {
	b.Helper()
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		switch phase := c.MustKubectl(b, "get", "pod", pod, "-o", "jsonpath={.status.phase}"); {
		case phase == "Failed":
			b.Fatalf("pod %s failed:\n%s", pod, c.MustKubectl(b, "logs", pod, "--tail=50"))
		case phase != "Pending" && done(phase):
			return
		}
	}
	b.Fatalf("timed out waiting for pod %s", pod)
}

// check starts the database in the PVCs with a prefix, checks it, and deletes it. fill runs while the pod waits.
func (c diskCluster) check(b *testing.B, prefix string, fill func(volume string) error) {
	b.Helper()
	c.PipeToKubectl(b, fmt.Sprintf(postgresPod, "check", prefix, checkPostgres), "apply", "-f", "-")
	var errs [2]error
	var filling sync.WaitGroup
	for i, volume := range []string{"data", "wal"} {
		filling.Go(func() { errs[i] = fill(volume) })
	}
	filling.Wait()
	if errors.Join(errs[:]...) != nil {
		b.Fatal(errs)
	}
	c.awaitPod(b, "check", func(phase string) bool { return phase == "Succeeded" })
	c.MustKubectl(b, "delete", "pod/check", "pvc/"+prefix+"-data", "pvc/"+prefix+"-wal")
	fmt.Printf("%s %s: %s passed pg_amcheck\n", time.Now().Format(time.TimeOnly), b.Name(), prefix) // b.Log truncates.
}

func (c diskCluster) checkSnapshot(b *testing.B, set string) (pause time.Duration, ok bool) {
	defer c.MustKubectl(b, "delete", "volumesnapshots", "--all")
	began := time.Now()
	if err := c.try(b, "volume", "snapshot", "db", "--set", set); err != nil {
		fmt.Println(err)
		return 0, false
	}
	took := time.Since(began)
	for _, volume := range []string{"data", "wal"} {
		source := fmt.Sprintf("{apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: db-%s-%s}", volume, set)
		c.PipeToKubectl(b, fmt.Sprintf(postgresClaim, set+"-"+volume, source), "apply", "-f", "-")
	}
	c.check(b, set, func(string) error { return nil })
	events := c.MustKubectl(b, "get", "events", "--field-selector=involvedObject.name=db-data-"+set)
	match := regexp.MustCompile(`paused the pods for (\S+)\.`).FindStringSubmatch(events)
	if match == nil {
		b.Fatalf("no event reports the pause:\n%s", events)
	}
	pause, err := time.ParseDuration(match[1])
	if err != nil {
		b.Fatal(err)
	}
	fmt.Printf("%s took %v, and paused the pod for %v\n", set, took.Round(time.Millisecond), pause)
	return pause, true
}

func (c diskCluster) checkBackup(b *testing.B) {
	// The volumes may change too fast, as for a snapshot.
	for attempt := 1; ; attempt++ {
		err := c.try(b, "backup", "now")
		if err == nil {
			break
		}
		fmt.Println(err)
		if attempt == 5 {
			b.Fatal(err)
		}
	}
	c.check(b, "backup", func(volume string) error {
		return c.try(b, "backup", "restore", "--namespace", "default", "--pvc", "db-"+volume, "--as", "backup-"+volume)
	})
}

func (c diskCluster) checkStandby(b *testing.B) {
	c.MustExec(b, "node1", "fstrim", c.disk("node1"))
	c.MustKubectl(b, "uncordon", "node2")
	c.MustKubectl(b, "annotate", "pv", "--all", localvolume.AnnotationStandby+"=true", localvolume.AnnotationInterval+"=10s")
	c.MustKubectl(b, "wait", "--for=condition="+string(localvolume.ConditionStandby), "pvc/db-data", "pvc/db-wal", "--timeout=10m")
	time.Sleep(20 * time.Second) // Later generations are journaled.
	c.MustDev(b, "kill", "node1")
	c.MustKubectl(b, "taint", "node", "node1", "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
	c.check(b, "db", func(string) error { return nil })
}
