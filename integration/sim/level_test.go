package sim_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
)

// Servers are upgraded one after the other while writers run that do not try again. Some
// time after the last one the cluster begins to use what the new version stores, and all
// servers hold the same.
func TestRollingUpgradeRaisesTheLevel(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewReleased(t, 3)
		list := func() *clusterv1.ListMembersResponse {
			t.Helper()
			response, err := clusterv1.NewClusterServiceClient(c.Client.Conn()).ListMembers(t.Context(), &clusterv1.ListMembersRequest{WithState: true})
			if err != nil {
				t.Fatal(err)
			}
			return response
		}
		w := c.WriteStrictly(2, time.Duration(randtest.Iterations(1000, 100))*time.Millisecond) // for minutes
		for _, s := range c.Servers {
			time.Sleep(2 * sim.RaiseLevelAfter)
			if got := list().GetLevel(); got != level.Floor {
				t.Errorf("before the upgrade of %s the cluster is at level %d", s.Name, got)
			}
			s.Stop()
			s.Level = 0
			s.Start()
			s.WaitReady()
		}
		time.Sleep(sim.RaiseLevelAfter / 2)
		if got := list().GetLevel(); got != level.Floor {
			t.Errorf("the cluster is at level %d at once", got)
		}
		time.Sleep(sim.RaiseLevelAfter)
		found := list()
		if found.GetLevel() != apiserver.FeatureLevel {
			t.Errorf("the cluster is at level %d", found.GetLevel())
		}
		for _, m := range found.GetMembers() {
			if m.GetLevel() != apiserver.FeatureLevel || m.StateHash == nil || m.GetStateHash() != found.GetMembers()[0].GetStateHash() {
				t.Errorf("member %v", m)
			}
		}
		if _, _, errs := w.Stop(); len(errs) > 0 {
			t.Errorf("%d writes failed: %v", len(errs), errs[0])
		}
		c.SameState()
	})
}
