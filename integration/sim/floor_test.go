package sim_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

func upgrade(s *sim.Server) {
	s.Stop()
	s.Level = 0
	s.Start()
}

func expectLevel(t *testing.T, cluster clusterv1.ClusterServiceClient, want uint32) {
	t.Helper()
	got, err := cluster.ListMembers(t.Context(), &clusterv1.ListMembersRequest{})
	if err != nil || got.GetLevel() != want {
		t.Fatalf("the level is %d (%v), want %d", got.GetLevel(), err, want)
	}
}

// A lost server of an old release could still return, so the others must not change the data until it is removed.
func TestALostOldServerHoldsTheClusterBelowTheFloor(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewBelowFloor(t, 3)
		time.Sleep(time.Minute)
		first, second, lost := c.Servers[0], c.Servers[1], c.Servers[2]
		upgrade(first)
		time.Sleep(time.Minute)
		upgrade(second)
		time.Sleep(10 * time.Second)
		lost.Kill()
		time.Sleep(2 * sim.RaiseLevelAfter)

		conn := c.Connect(pki.AdminIdentity(), first.Host+":6442")
		cluster := clusterv1.NewClusterServiceClient(conn)
		expectLevel(t, cluster, level.Floor-1)
		const advice = "muster member remove server3"
		for _, s := range []*sim.Server{first, second} {
			if err := s.Obstacle(); err == nil || !strings.Contains(err.Error(), advice) || strings.Count(err.Error(), "rejected") != 1 {
				t.Errorf("%s reports %v", s.Name, err)
			}
		}
		key := &apiv1.ObjectKey{Type: "k8s.io.api.core.v1.Namespace", Name: "default"}
		_, err := apiv1.NewObjectServiceClient(conn).Get(t.Context(), &apiv1.GetRequest{Key: key})
		if err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("a read below the floor: %v", err)
		}
		watching, stop := context.WithCancel(t.Context())
		stream := must(viewv1.NewViewServiceClient(conn).WatchProblems(watching, &viewv1.WatchProblemsRequest{}))
		problems := must(stream.Recv()).GetProblems()
		stop()
		if len(problems) != 1 || !strings.Contains(problems[0].GetExplanation(), advice) {
			t.Errorf("the problems below the floor: %v", problems)
		}
		if _, err := cluster.RaiseFeatureLevel(t.Context(), &clusterv1.RaiseFeatureLevelRequest{}); err == nil {
			t.Error("an administrator has raised the level before the migration")
		}

		if _, err := cluster.RemoveServer(t.Context(), &clusterv1.RemoveServerRequest{Id: lost.Name}); err != nil {
			t.Fatal(err)
		}
		c.Forget(lost)
		first.WaitReady()
		second.WaitReady()
		expectLevel(t, cluster, level.Floor)
		if err := first.Obstacle(); err != nil {
			t.Errorf("a ready server reports %v", err)
		}
		c.Eventually(time.Minute, func(ctx context.Context) error {
			_, err := sdk.Create(ctx, c.Client, &corev1.ConfigMap{Namespace: "default", Name: "served"})
			return err
		})
		c.SameState()
	})
}

func TestTheOnlyServerKeepsACopyUntilTheUpgradeIsConfirmed(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewBelowFloor(t, 1)
		time.Sleep(time.Minute)
		server := c.Servers[0]
		var dir string
		server.Configure = func(config *apiserver.Config) { dir = config.DataDir }
		upgrade(server)
		server.WaitReady()
		cluster := clusterv1.NewClusterServiceClient(c.Client.Conn())
		expectLevel(t, cluster, level.Floor)

		// The old release opens the copy, and a second upgrade copies again.
		server.Stop()
		raft, kept := filepath.Join(dir, "raft"), filepath.Join(dir, "raft.before-level-6")
		if mode := must(os.Stat(filepath.Join(kept, "member.json"))).Mode(); mode != 0o600 {
			t.Errorf("a file of the copy has the mode %v", mode)
		}
		if err := os.RemoveAll(raft); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(kept, raft); err != nil {
			t.Fatal(err)
		}
		server.Level = level.Floor - 1
		server.Start()
		time.Sleep(time.Minute)
		expectLevel(t, cluster, level.Floor-1)
		upgrade(server)
		server.WaitReady()

		// A crash can leave the raise in the log, and the old format in member.json.
		server.Stop()
		identity := must(os.ReadFile(filepath.Join(kept, "member.json")))
		before := must(os.Stat(kept))
		if err := os.WriteFile(filepath.Join(raft, "member.json"), identity, 0o600); err != nil {
			t.Fatal(err)
		}
		server.Start()
		server.WaitReady()
		if !os.SameFile(before, must(os.Stat(kept))) {
			t.Error("the copy was replaced with data that has the raise")
		}

		if _, err := cluster.RaiseFeatureLevel(t.Context(), &clusterv1.RaiseFeatureLevelRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if _, err := os.Stat(kept); !os.IsNotExist(err) {
			t.Errorf("after the confirmation, the copy gives %v", err)
		}
	})
}
