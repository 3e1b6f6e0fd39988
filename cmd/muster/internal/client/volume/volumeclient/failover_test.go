package volumeclient_test

import (
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func (f *fixture) failover(from string, confirm func() error) func(string, ...string) {
	pvs := []*volume{f.get("a"), f.get("b")}
	return f.start(func() error { return f.Failover(f.t.Context(), pvs, from, false, confirm) })
}

func TestFailoverAsksOnceForAllGroups(t *testing.T) {
	run(t, func(f *fixture) {
		f.place("b", "", placement{Epoch: 7, Standby: "n2"})
		f.failover("", nil)("--from NODE")
		f.failover("n3", nil)("none of the volumes is on node n3")
		f.setReady(corev1.ConditionUnknown)
		f.failover("", func() error { return errors.New("declined") })("declined", "shop/a: writes after", "shop/b: writes after")
		f.requests("a", "", "")

		asked := 0
		wait := f.failover("", func() error {
			asked++
			return nil
		})
		f.requests("a", "", "3")
		f.place("a", "n2", placement{Epoch: 4})
		time.Sleep(time.Second)
		f.requests("b", "", "7")
		f.place("b", "n2", placement{Epoch: 8})
		wait("", "shop/b: node n2 is now the primary")
		if asked != 1 {
			t.Errorf("the user was asked %d times", asked)
		}
	})
}

func TestFailoverContinuesAfterAVolumeWithoutAStandby(t *testing.T) {
	run(t, func(f *fixture) {
		f.place("a", "", placement{})
		wait := f.failover("n1", nil)
		f.requests("b", "n2", "")
		f.place("b", "n2", placement{Epoch: 4})
		wait("shop/a has no standby", "no write is lost")
	})
}
