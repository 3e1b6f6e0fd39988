package replica_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
)

func TestTransferEndsAtItsTimeLimit(t *testing.T) {
	for stall, fails := range map[time.Duration]bool{12*time.Hour - time.Second: false, 12*time.Hour + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, "data")
			a := r.nodes["a"]
			r.place("a", localvolume.Placement{Move: &localvolume.Move{To: "b", Stopping: true}})
			time.Sleep(5 * time.Second)
			r.write("a", "2")
			r.locked(func() { a.stall = stall })
			if err := a.seal("b"); (err != nil) != fails || (fails && !strings.Contains(err.Error(), "time limit of 12h")) {
				t.Errorf("after %v: %v", stall, err)
			}
		})
	}
}

func TestConcurrentTransfers(t *testing.T) {
	for name, c := range map[string]struct{ namespaces, firstCopies, updates int }{"one namespace": {1, 2, 3}, "many": {6, 3, 4}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, "0", "1", "2", "3", "4", "5")
			a := r.nodes["a"]
			r.locked(func() { a.captureTime = 10 * time.Minute })
			capturesAfter := func(change func()) int {
				steps := a.stepsDuring(func() { change(); time.Sleep(5 * time.Minute) })
				time.Sleep(time.Hour)
				return strings.Count(strings.Join(steps, " "), "capture")
			}
			firstCopies := capturesAfter(func() {
				r.edit(func(pv *corev1.PersistentVolume) {
					pv.Spec.ClaimRef.Namespace = strconv.Itoa(int(pv.Name[0]) % c.namespaces)
					localvolume.SetPlacement(pv, localvolume.Placement{Group: pv.Name, Standby: "b", Term: 1})
				})
			})
			updates := capturesAfter(func() { r.write("a", "2") })
			if firstCopies != c.firstCopies || updates != c.updates {
				t.Errorf("%s: %d first copies and %d updates at a time, want %+v", name, firstCopies, updates, c)
			}
			r.expect("b", replica.Copy, "2")
		})
	}
}
