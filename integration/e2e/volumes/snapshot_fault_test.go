//go:build long

package volumes_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// killDuringPause kills node1's agent as soon as it has frozen a pod, and checks that the pod writes again within
// 5 seconds. Its argument is the volumes directory.
const killDuringPause = `
agent=$(pgrep -f "^[^ ]*muster agent --name node1 --data-dir ${1%/agent/volumes} ")
until [ -s "$1/.captures/frozen.json" ]; do :; done
freezer=$(grep -o '/sys/fs/cgroup[^"]*' "$1/.captures/frozen.json")
until read state <"$freezer"; [ $state = FROZEN -o $state = 1 ]; do :; done
kill -9 $agent
sleep 1
written=$(cat "$1"/*/log | wc -l)
sleep 0.5
[ $(cat "$1"/*/log | wc -l) = $written ] || { echo the pod was not frozen; exit 1; }
sleep 3.5
[ $(cat "$1"/*/log | wc -l) -gt $written ] || { echo the pod is still frozen; exit 1; }`

func TestSnapshotFaultsDoNotHarmThePod(t *testing.T) {
	c := newDiskCluster(t, "ext4", 1)
	// The large file makes the pause long enough to hit.
	const script = "head -c 100000000 /dev/urandom >/a/large; touch /tmp/full; while :; do echo >>/a/log; echo >>/b/log; echo >>/a/large; usleep 10000; done"
	c.PipeToKubectl(t, fmt.Sprintf(counterManifest, "writer", script, "null", "null"), "apply", "-f", "-")
	c.MustKubectl(t, "wait", "--for=condition=Ready", "--timeout=2m", "pod/writer")
	c.MustKubectl(t, "exec", "writer", "--", "sh", "-c", "until [ -e /tmp/full ]; do sleep 0.1; done")

	c.muster(t, "volume", "snapshot", "writer", "--set", "killed", "--wait=false")
	c.MustExec(t, "node1", "timeout", "60", "sh", "-ec", killDuringPause, "sh", c.disk("node1"))
	c.MustDev(t, "start", "node1/agent")
	c.MustKubectl(t, "wait", "--for=jsonpath={.status.readyToUse}=true", "--timeout=2m", "volumesnapshots", "--all")

	filler := filepath.Join(c.disk("node1"), ".filler")
	c.MustExec(t, "node1", "sh", "-ec", `fallocate -l $(($(df -B1 --output=avail "${1%/*}" | tail -1) - 50000000)) "$1"`, "sh", filler)
	err := c.try(t, "volume", "snapshot", "writer", "--set", "full")
	t.Log(err)
	if err == nil || !strings.Contains(err.Error(), "Free or add disk space") {
		t.Fatal("the snapshot on a full disk did not fail with advice")
	}
	reported := func() bool {
		out, _ := c.Exec(t.Context(), "node1", harness.Muster(), "doctor", "--data-dir", filepath.Join(c.Dir, "node1"))
		return strings.Contains(out, "not enough free disk space")
	}
	poll.True(t, "doctor reports the full disk", reported)
	c.MustExec(t, "node1", "rm", filler)
	c.muster(t, "volume", "snapshot", "writer", "--set", "freed")
	poll.True(t, "doctor no longer reports the full disk", func() bool { return !reported() })
	if got := c.MustKubectl(t, "get", "pod/writer", "-o", "jsonpath={.status.phase} {.status.containerStatuses[0].restartCount}"); got != "Running 0" {
		t.Errorf("the pod's phase and restarts are %q", got)
	}
}
