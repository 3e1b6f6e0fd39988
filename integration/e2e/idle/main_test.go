//go:build long

// Package idle_test compares what idle machines write, and how fast they fail over, with the latest release.
package idle_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestMain(m *testing.M) { harness.Main(m) }

var candidate = flag.String("muster", "", "absolute path of the binary to measure, instead of bin/muster")

// version is a build of Muster.
type version struct{ name, binary, source string }

// versions returns this checkout's build, and then the latest release.
func versions(b *testing.B) [2]version {
	b.Helper()
	own := harness.Muster()
	if *candidate != "" {
		own = filepath.Join(b.TempDir(), "muster") // Machines see only the repository and the temporary directory.
		harness.MustRun(b, "cp", *candidate, own)
	}
	release := harness.LatestRelease()
	return [2]version{
		{"this build", own, harness.Root()},
		{release.Version, machines.ReleasedBinary(b, release.Commit), machines.Release(b, release.Commit)},
	}
}

// cluster consists of servers that also run pods. Each has a dedicated disk.
type cluster struct {
	version
	site    *machines.Site
	servers []*machines.Machine
	disks   []machines.Disk
	random  *rand.Rand
	// schedulers counts the machines of standalone schedulers.
	schedulers int
	// repaired is when the last server joined or was repaired.
	repaired time.Time
}

func newCluster(t testing.TB, v version, servers int) *cluster {
	t.Helper()
	c := &cluster{version: v, site: machines.New(t), random: randtest.New(t)}
	for range servers {
		c.addServer(t)
	}
	return c
}

func (c *cluster) addServer(t testing.TB) {
	t.Helper()
	n := len(c.servers) + 1
	m, disk := c.site.BootOnDisk(t, fmt.Sprint("server", n), fmt.Sprint("10.0.0.", n))
	m.Install(t, c.binary, c.source)
	if n > 1 {
		m.Must(t, c.servers[0].JoinScript(t))
	}
	m.Must(t, "systemctl enable --now muster")
	m.Wait(t, machines.Admin+"kubectl wait --for=condition=Ready --timeout=5s node/"+m.Name)
	c.servers, c.disks = append(c.servers, m), append(c.disks, disk)
	c.repaired = time.Now()
}

func writeReport(b *testing.B, suite string, rows []report.Row) {
	b.Helper()
	harness.Must(b, report.Write(os.Stdout, filepath.Join(harness.Root(), "build", "bench"), suite, rows))
}
