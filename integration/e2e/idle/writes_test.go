//go:build long

package idle_test

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var (
	duration = flag.Duration("duration", time.Hour, "how long BenchmarkWrites measures")
	settle   = flag.Duration("settle", 2*time.Minute, "how long BenchmarkWrites waits after the pods are ready")
	servers  = flag.Int("servers", 1, "the number of machines in each cluster of BenchmarkWrites")
)

// backupsPerDay has the default schedules of this version and of the latest release.
var backupsPerDay = [2]float64{24, 2}

const fivePods = machines.Admin + `
muster image load %s/build/images/whoami.tar
kubectl create deployment web --image=jwilder/whoami --replicas=5 --port=8000
kubectl expose deployment web --port=80 --target-port=8000`

// changedFiles lists the files that were modified, and the messages that were logged, since the marker was created.
const changedFiles = `find /var /etc /root -xdev -type f -newer /run/idle-since -printf '%10s %p\n' | sort -k2 || true # Files may vanish.
journalctl --quiet --lines=20 --since=@$(stat --format=%Y /run/idle-since)`

// BenchmarkWrites measures what idle machines with five pods write to their block devices. Both versions run
// simultaneously. (make bench-writes)
func BenchmarkWrites(b *testing.B) {
	var clusters []*cluster
	for _, v := range versions(b) {
		c := newCluster(b, v, *servers)
		c.servers[0].Must(b, fmt.Sprintf(fivePods, harness.Root()))
		c.servers[0].Wait(b, machines.Admin+"kubectl rollout status deployment/web --timeout=5s")
		c.servers[0].Wait(b, "muster backup now")
		c.servers[0].Must(b, "muster settings set backup-every=0") // The backups are measured separately.
		clusters = append(clusters, c)
	}
	time.Sleep(*settle)
	var before [2]counters
	for i, c := range clusters {
		c.servers[0].Must(b, "touch /run/idle-since")
		before[i] = c.count(b)
	}
	time.Sleep(*duration)
	var idle [2]counters
	for i, c := range clusters {
		idle[i] = c.count(b).minus(before[i])
		fmt.Printf("Files that %s has modified, with their sizes:\n%s\n", c.name, c.servers[0].Must(b, changedFiles))
	}
	var backup [2]counters
	for i, c := range clusters {
		start := c.count(b)
		c.servers[0].Must(b, "muster backup now")
		backup[i] = c.count(b).minus(start)
	}
	row := func(name, unit string, value func(i int) float64) report.Row {
		return report.New(fmt.Sprintf("writes/servers=%d/%s", *servers, name), value(0), unit, value(1))
	}
	hourly := func(i int) float64 { return idle[i].megabytes / duration.Hours() }
	writeReport(b, "writes", []report.Row{
		row("hour", "MB", hourly),
		row("backup", "MB", func(i int) float64 { return backup[i].megabytes }),
		row("day", "MB", func(i int) float64 { return 24*hourly(i) + backupsPerDay[i]*backup[i].megabytes }),
		row("store", "writes/min", func(i int) float64 { return idle[i].revisions / duration.Minutes() }),
	})
}

// counters are the mean of the machines' writes, and the cluster's revision.
type counters struct{ megabytes, revisions float64 }

func (c counters) minus(earlier counters) counters {
	return counters{c.megabytes - earlier.megabytes, c.revisions - earlier.revisions}
}

func (c *cluster) count(b *testing.B) (sum counters) {
	b.Helper()
	out := c.servers[0].Must(b, machines.Admin+"kubectl get --raw /api/v1/namespaces | jq -r .metadata.resourceVersion")
	var err error
	sum.revisions, err = strconv.ParseFloat(strings.TrimSpace(out), 64)
	harness.Must(b, err)
	for _, disk := range c.disks {
		sum.megabytes += float64(disk.Written(b)) / 1e6 / float64(len(c.disks))
	}
	return sum
}
