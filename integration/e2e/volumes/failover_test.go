//go:build long

package volumes_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/poll"
)

// ledgerManifest has a pod that appends numbered lines to two volumes in turn, and prints each line afterwards. It
// also rewrites a larger file, so that each generation has blocks to send.
const ledgerManifest = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: ledger}
provisioner: muster.io/local
volumeBindingMode: WaitForFirstConsumer
parameters: {%s}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: c
        image: busybox
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        command:
        - sh
        - -ec
        - |
          trap exit TERM
          touch /a/log /b/log
          n=$(wc -l </a/log) m=$(wc -l </b/log)
          [ $n = $m ] || [ $n = $((m+1)) ] || { echo "the volumes have $n and $m lines"; exit 1; }
          [ $n = $m ] || tail -n 1 /a/log >>/b/log
          while :; do
            n=$((n+1))
            echo "$n $NODE" >>/a/log; echo "$n $NODE" >>/b/log; echo "$n $NODE"
            dd if=/dev/urandom of=/a/blocks bs=64k count=1 seek=$((n %% 256)) conv=notrunc 2>/dev/null
            sleep 0.05
          done
        volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]
  volumeClaimTemplates:
  - metadata: {name: a}
    spec: {storageClassName: ledger, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
  - metadata: {name: b}
    spec: {storageClassName: ledger, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
`

type ledger struct {
	*testing.T
	cluster *harness.Cluster
	kubectl harness.Kubectl
	volume  string
}

func newLedger(t *testing.T, parameters string) *ledger {
	l := &ledger{T: t}
	l.cluster, l.kubectl = harness.NewExampleCluster(t, 1, 2)
	l.kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: fmt.Sprintf(ledgerManifest, parameters), Want: "statefulset.apps/ledger created"})
	l.awaitWriteOn("")
	l.volume = l.kubectl.Output(t, "get", "pvc", "a-ledger-0", "-o", "jsonpath={.spec.volumeName}")
	return l
}

// awaitWriteOn waits for a write on a node, or on any node for "", and returns its number.
func (l *ledger) awaitWriteOn(node string) (number int) {
	l.Helper()
	poll.NoError(l, func() error {
		out, err := l.kubectl.Command(l.T, "logs", "ledger-0", "--tail=1", "--request-timeout=1s").CombinedOutput()
		var writer string
		if _, bad := fmt.Sscan(string(out), &number, &writer); err != nil || bad != nil || (node != "" && writer != node) {
			return fmt.Errorf("no write on node %q: %s", node, out)
		}
		return nil
	})
	return number
}

// awaitPlacement returns the primary and the placement once the placement is as wanted.
func (l *ledger) awaitPlacement(wanted func(localvolume.Placement) bool) (primary string, p localvolume.Placement) {
	l.Helper()
	poll.NoError(l, func() error {
		var pv corev1.PersistentVolume
		if err := json.Unmarshal([]byte(l.kubectl.Output(l.T, "get", "pv", l.volume, "-o", "json")), &pv); err != nil {
			return err
		}
		primary, p = volumebinding.LocalHost(&pv), localvolume.PlacementOf(&pv)
		if !wanted(p) {
			return fmt.Errorf("the volume is on %s with %+v", primary, p)
		}
		return nil
	})
	return primary, p
}

// awaitReplicated waits until the standby has a recent write, and returns its number.
func (l *ledger) awaitReplicated() int {
	l.Helper()
	number, since := l.awaitWriteOn(""), time.Now()
	poll.NoError(l, func() error {
		text := l.kubectl.Output(l.T, "get", "pvc", "a-ledger-0", "-o", `jsonpath={.status.conditions[?(@.type=="muster.io/Standby")].lastProbeTime}`)
		if at, err := time.Parse(time.RFC3339, text); err != nil || !at.After(since) {
			return fmt.Errorf("the standby is as of %q", text)
		}
		return nil
	})
	return number
}

// check verifies that both volumes have every line in order, and that a node wrote the line with a number.
func (l *ledger) check(number int, node string) {
	l.Helper()
	for _, file := range []string{"/a/log", "/b/log"} {
		lines := strings.Split(l.kubectl.Output(l.T, "exec", "ledger-0", "--", "cat", file), "\n")
		for i, line := range lines[:len(lines)-1] {
			if !strings.HasPrefix(line, strconv.Itoa(i+1)+" ") {
				l.Fatalf("line %d of %s is %q", i+1, file, line)
			}
		}
		if want := fmt.Sprint(number, " ", node); len(lines) < number || lines[number-1] != want {
			l.Fatalf("%s has %d lines, and lacks %q", file, len(lines), want)
		}
	}
}

// rejoin starts the former primary, which must keep its data aside and become the standby.
func (l *ledger) rejoin(node string) {
	l.Helper()
	l.cluster.MustDev(l, "start", node)
	l.awaitPlacement(func(p localvolume.Placement) bool { return p.Standby == node && len(p.Former) == 0 })
	l.kubectl.Do(l.T, harness.Step{Args: "get events --field-selector reason=VolumeDataSetAside", Want: node, Poll: true})
	l.awaitReplicated()
}

func TestMoveUnderLoadLosesNoWrite(t *testing.T) {
	l := newLedger(t, `moveOnDrain: "true"`)
	for i, request := range [][]string{
		{"annotate", "pv", l.volume, localvolume.AnnotationMoveTo + "=" + localvolume.AnyNode},
		{"drain", "--ignore-daemonsets", "--pod-selector=app=ledger"},
	} {
		from, _ := l.awaitPlacement(func(p localvolume.Placement) bool { return len(p.Former) == 0 })
		if request[0] == "drain" {
			request = append(request, from)
		}
		var printed harness.Buffer
		follow := l.kubectl.Command(t, "logs", "ledger-0", "--follow")
		follow.Stdout = &printed
		if err := follow.Start(); err != nil {
			t.Fatal(err)
		}
		poll.True(t, "the log is followed", func() bool { return printed.String() != "" })
		start := time.Now()
		l.kubectl.Output(t, request...)
		to, _ := l.awaitPlacement(func(p localvolume.Placement) bool { return p.Epoch == int64(i+1) })
		l.awaitWriteOn(to)
		t.Logf("kubectl %s: the pod writes on %s after %v", request[0], to, time.Since(start))
		_ = follow.Wait() // The pod's deletion may end the stream with an error.
		l.check(strings.Count(printed.String(), "\n")+firstLedgerNumber(t, printed.String())-1, from)
	}
}

func firstLedgerNumber(t *testing.T, log string) (number int) {
	t.Helper()
	if _, err := fmt.Sscan(log, &number); err != nil {
		t.Fatalf("%v: %q", err, log)
	}
	return number
}

func TestManualPromotion(t *testing.T) {
	l := newLedger(t, `standby: "true", standbyInterval: 10s`)
	number := l.awaitReplicated()
	promote := []string{"annotate", "pv", l.volume, localvolume.AnnotationPromote + "=0"}
	l.kubectl.Output(t, promote...)
	primary, p := l.awaitPlacement(func(p localvolume.Placement) bool { return p.Reason == localvolume.ProblemPromotionFailed })
	l.cluster.MustDev(l, "kill", primary)
	l.kubectl.Do(t, harness.Step{Args: "get node " + primary, Want: "NotReady", Poll: true})
	l.kubectl.Output(t, promote...)
	l.awaitWriteOn(p.Standby)
	l.check(number, primary)
	l.rejoin(primary)
}

func TestAutomaticFailover(t *testing.T) {
	l := newLedger(t, `standby: "true", standbyInterval: 10s, failover: automatic`)
	primary, p := l.awaitPlacement(func(p localvolume.Placement) bool { return p.Armed })
	number := l.awaitReplicated()
	start := time.Now()
	l.cluster.MustDev(l, "kill", primary)
	l.awaitWriteOn(p.Standby)
	t.Logf("the pod writes again %v after the power cut", time.Since(start))
	l.check(number, primary)
	l.rejoin(primary)
	l.awaitPlacement(func(p localvolume.Placement) bool { return p.Armed && p.Epoch == 1 })
}
