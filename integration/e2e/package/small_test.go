//go:build long

package package_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/machines"
)

var memoryLimit = flag.Int64("memory-limit", 256, "memory of the small machine in MiB, including the page cache")

// noLimit is a limit in MiB that the quick start does not reach.
const noLimit = 8 << 10

// quickStart has the commands of docs/tutorials/quick-start.md that follow the installation.
const quickStart = `
kubectl get nodes
muster image load images/whoami.tar
kubectl create deployment hello --image jwilder/whoami --replicas 2
kubectl expose deployment hello --port 80 --target-port 8000
kubectl rollout status deployment hello
curl -fsS --retry 9 --retry-all-errors "http://$(kubectl get service hello -o jsonpath='{.spec.clusterIP}')/"
kubectl logs deployment/hello
kubectl scale deployment hello --replicas 5
kubectl rollout status deployment hello`

// ownRuntime copies the container runtime, whose cached pages would otherwise be charged to the host.
const ownRuntime = `for file in $(type -P containerd containerd-shim-runc-v2 runc); do cp "$file" "$file.new"; mv "$file.new" "$file"; done; sync -f /usr`

// unharmed fails after an eviction, an OOM kill or a restart.
const unharmed = `
if kubectl get events -A | grep -E 'Evict|InsufficientMemory|OOM'; then exit 1; fi
if grep -r --include=memory.{events,oom_control} '^oom_kill [1-9]' /sys/fs/cgroup; then exit 1; fi
[ "$(kubectl get pods | grep -cE '1/1 +Running +0 ')" = 5 ]`

// leak runs a pod that takes 1 MiB more each second, and fails unless the node evicts it and keeps the other pods.
const leak = `
muster image load images/busybox.tar
kubectl run leak --image busybox --image-pull-policy Never --restart Never -- \
	awk 'BEGIN { s = "x"; for (i = 0; i < 20; i++) s = s s; while (system("sleep 1") == 0) kept[i++] = s i }'
kubectl wait pod/leak --for jsonpath='{.status.reason}'=Evicted --timeout 3m
[ "$(kubectl get pods | grep -cE '1/1 +Running +0 ')" = 5 ]`

// refaults prints how many pages were read again after the kernel had dropped them.
const refaults = `cd /sys/fs/cgroup; [ -e memory.stat ] || cd memory
awk '/workingset_refault_file/ { n = $2 } END { print n }' memory.stat`

// onSmallMachine compares the quick start under the memory limit with the quick start without a limit.
func onSmallMachine(b *testing.B, site *machines.Site, release string) []report.Row {
	large, _ := runQuickStart(b, site, release, noLimit)
	small, reread := runQuickStart(b, site, release, *memoryLimit)
	name := fmt.Sprintf("quickstart/%dMiB/", *memoryLimit)
	return []report.Row{
		report.New(name+"install", small[0], "s", large[0]),
		report.New(name+"use", small[1], "s", large[1]),
		report.New(name+"reread", reread[0], "MiB", 0),
		report.New(name+"reread/idle", reread[1]-reread[0], "MiB", 0),
	}
}

// runQuickStart returns the seconds of the installation and of the other commands. It also returns the MiB that were
// read again until their end, and until settle later.
func runQuickStart(b *testing.B, site *machines.Site, release string, limit int64) (took, reread [2]float64) {
	machine := site.BootFresh(b, "first", "10.0.0.1")
	defer machine.Crash(b)
	machine.LimitMemory(b, limit<<20)
	machine.Must(b, machines.Charged+ownRuntime)
	for i, script := range []string{steps[0].script, "cd " + release + quickStart} {
		begin := time.Now()
		machine.Must(b, machines.Charged+script)
		took[i] = time.Since(begin).Seconds()
	}
	for i, pause := range []time.Duration{0, settle} {
		time.Sleep(pause)
		if _, err := fmt.Sscan(machine.Must(b, refaults), &reread[i]); err != nil {
			b.Fatal(err)
		}
		reread[i] *= float64(os.Getpagesize()) / (1 << 20)
	}
	machine.Must(b, unharmed)
	if limit != noLimit {
		machine.Must(b, "cd "+release+leak)
	}
	return took, reread
}
