//go:build long

package plugins_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/loopdriver"
	"github.com/musterhq/muster/internal/testing/poll"
)

// writerSet appends consecutive numbers to its volume. After syncing a number, it acknowledges the number in a
// file outside the volume. A lost write or a second writer would acknowledge a number twice.
const writerSet = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: writer
        image: busybox
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        command:
        - sh
        - -ec
        - |
          touch /data/log
          n=$(wc -l </data/log)
          while n=$((n + 1)); do
            echo $n >>/data/log
            sync /data/log
            echo $n $NODE >>/pool/acknowledged
            usleep 50000
          done
        volumeMounts: [{name: data, mountPath: /data}, {name: pool, mountPath: /pool}]
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: data}}
      - {name: pool, hostPath: {path: POOL}}
`

// writer is the StatefulSet in its cluster.
type writer struct {
	t       *testing.T
	cluster *harness.Cluster
	kubectl harness.Kubectl
	driver  *loopdriver.Driver
	volume  string
}

func TestCSIVolumeSurvivesCrashes(t *testing.T) {
	w := writer{t: t, driver: loopdriver.New(t)}
	w.cluster, w.kubectl = harness.NewExampleCluster(t, 3, 2)
	w.driver.Install(t, w.cluster)
	var manifest string
	w.volume, manifest = w.driver.Provision(t, "data", "Filesystem")
	w.do("cordon node2")
	w.kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: manifest + strings.ReplaceAll(writerSet, "POOL", w.driver.Pool)})
	w.awaitWrites("node1")

	t.Log("killing the driver and the agent under a running pod")
	w.killDriver("node1")
	w.awaitWrites("node1")
	w.cluster.MustDev(t, "kill", "node1/agent")
	w.awaitWrites("node1")
	w.cluster.MustDev(t, "start", "node1/agent")
	w.do("wait node/node1 --for condition=Ready")
	w.kubectl.Do(t, harness.Step{Args: "exec writer-0 -- test -s /data/log", Poll: true})
	w.kubectl.Do(t, harness.Step{Args: "get pod writer-0 --no-headers", Want: `Running  0 `})

	t.Log("killing the driver, the agents and the leader while the volume moves")
	w.move("node1", "node2", func() { w.killDriver("node1"); w.killDriver("node2") })
	w.move("node2", "node1", func() { w.restart("node2/agent"); w.restart("node1/agent") })
	w.move("node1", "node2", func() { w.restart(w.leader()) })

	t.Log("rebooting the node")
	w.restart("node2")
	w.awaitWrites("node2")

	t.Log("losing the node, and deleting its pod by force")
	w.do("uncordon node1")
	w.cluster.MustDev(t, "kill", "node2")
	w.kubectl.Do(t, harness.Step{Args: "get node node2", Want: "NotReady", Poll: true})
	w.do("delete pod writer-0 --force --ignore-not-found")
	w.kubectl.Do(t, harness.Step{Args: "describe pod writer-0", Want: `(?s)Node:  node1/.*FailedAttachVolume.*Waiting for detach`, Poll: true})
	if node := w.driver.AttachedTo(w.volume); node != "node2" {
		t.Fatalf("the volume is attached to %q although node2 may still be writing", node)
	}
	w.do("taint node node2 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
	w.awaitWrites("node1")
	w.cluster.MustDev(t, "start", "node2")
	w.do("taint node node2 node.kubernetes.io/out-of-service-")
	w.kubectl.Do(t, harness.Step{Args: "get node node2 -o jsonpath={.status.volumesInUse}", Want: `^$`, Poll: true})
	w.move("node1", "node2", func() {})
	w.checkData()
}

func (w writer) do(args string) {
	w.t.Helper()
	w.kubectl.Do(w.t, harness.Step{Args: args})
}

func (w writer) restart(target string) {
	w.t.Helper()
	w.cluster.MustDev(w.t, "kill", target)
	w.cluster.MustDev(w.t, "start", target)
}

// move injects the fault as soon as the writer has stopped on the old node.
func (w writer) move(from, to string, fault func()) {
	w.t.Helper()
	w.do("uncordon " + to)
	w.do("cordon " + from)
	w.do("delete pod writer-0 --wait=false")
	w.kubectl.Do(w.t, harness.Step{Args: "get pod writer-0 -o 'jsonpath={.status.phase} {.spec.nodeName}'", Want: "Failed|Pending|" + to, Poll: true})
	fault()
	w.awaitWrites(to)
}

func (w writer) leader() string {
	w.t.Helper()
	out, err := harness.Output(w.t.Context(), harness.Muster(), "member", "--kubeconfig", w.cluster.Kubeconfig())
	match := regexp.MustCompile(`(?m)^(\S+) +leader`).FindStringSubmatch(out)
	if match == nil {
		w.t.Fatalf("no leader (%v):\n%s", err, out)
	}
	return match[1]
}

// killDriver kills the driver's process on a node. The test's PID namespace has only the cluster's processes.
func (w writer) killDriver(node string) {
	w.t.Helper()
	poll.True(w.t, "the driver runs on "+node, func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, file := range files {
			if line, _ := os.ReadFile(file); strings.HasPrefix(string(line), "/csi-loop\x00") && strings.Contains(string(line), "--node="+node) {
				pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
				return syscall.Kill(pid, syscall.SIGKILL) == nil
			}
		}
		return false
	})
}

// acknowledged returns the lines "NUMBER NODE".
func (w writer) acknowledged() []string {
	data, _ := os.ReadFile(filepath.Join(w.driver.Pool, "acknowledged"))
	lines := strings.Split(string(data), "\n")
	return lines[:len(lines)-1]
}

// awaitWrites waits until ten more writes were acknowledged on the node.
func (w writer) awaitWrites(node string) {
	w.t.Helper()
	before := len(w.acknowledged())
	poll.True(w.t, "the writer runs on "+node, func() bool {
		return strings.Count(strings.Join(w.acknowledged()[before:], "\n"), node) >= 10
	})
}

func (w writer) checkData() {
	w.t.Helper()
	last := 0
	for _, line := range w.acknowledged() {
		n, _ := strconv.Atoi(strings.Fields(line)[0])
		if n <= last {
			w.t.Fatalf("write %q was acknowledged after write %d", line, last)
		}
		last = n
	}
	stored := strings.Fields(w.kubectl.Output(w.t, "exec", "writer-0", "--", "head", "-n", strconv.Itoa(last), "/data/log"))
	for i := range last {
		if i >= len(stored) || stored[i] != strconv.Itoa(i+1) {
			w.t.Fatalf("the volume lacks write %d of %d", i+1, last)
		}
	}
	w.t.Logf("the volume has all %d acknowledged writes", last)
}
