package sim_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// The servers may be upgraded long before the nodes are. The time to go back counts from the end.
func TestUnfinishedUpgradeHoldsTheLevel(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewReleased(t, 1)
		board, err := sdk.Create(t.Context(), c.Client, &corev1.ConfigMap{
			Namespace: upgrading.Namespace, Name: upgrading.Name,
			Data: map[string]string{upgrading.Unfinished: "the upgrade is stopped"}})
		if err != nil {
			t.Fatal(err)
		}
		server, cluster := c.Servers[0], clusterv1.NewClusterServiceClient(c.Client.Conn())
		server.Stop()
		server.Level = 0
		server.Start()
		server.WaitReady()
		expect := func(after time.Duration, want uint32) {
			t.Helper()
			time.Sleep(after)
			if got, err := cluster.ListMembers(t.Context(), &clusterv1.ListMembersRequest{}); err != nil || got.GetLevel() != want {
				t.Fatalf("the level is %d (%v), want %d", got.GetLevel(), err, want)
			}
		}
		expect(2*sim.RaiseLevelAfter, level.Floor)
		if _, err := cluster.RaiseFeatureLevel(t.Context(), &clusterv1.RaiseFeatureLevelRequest{}); err == nil || !strings.Contains(err.Error(), "the upgrade is stopped") {
			t.Errorf("raise the level: %v", err)
		}
		board.Data = map[string]string{upgrading.Finished: time.Now().Format(time.RFC3339)}
		if _, err := sdk.Update(t.Context(), c.Client, board); err != nil {
			t.Fatal(err)
		}
		expect(sim.RaiseLevelAfter/2, level.Floor)
		expect(sim.RaiseLevelAfter, apiserver.FeatureLevel)
	})
}
