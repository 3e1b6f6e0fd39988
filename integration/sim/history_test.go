package sim_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
)

// The leader is killed, and misses changes, an erasure and a key rotation. The rotation compacts the log, so the
// former leader may receive a snapshot, and must then copy the changes from another server's journal.
func TestHistoryOfKilledLeaderIsFilled(t *testing.T) {
	simulate(t, 3, 0, func(t *testing.T, c *sim.Cluster) {
		for _, s := range c.Servers {
			s.Stop()
			s.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
			s.Start()
			s.WaitReady()
		}
		time.Sleep(5 * time.Second) // The client reconnects.
		create := func(name string) {
			sim.Create(c, &corev1.ConfigMap{Namespace: "default", Name: name})
		}
		create("before")
		create("leak")
		leader := c.Leader()
		leader.Kill()
		time.Sleep(5 * time.Second) // A write on a connection that breaks has an unknown outcome.
		create("missed")

		forget := &historyv1.ForgetRequest{Namespace: "default", Resource: "configmaps", Name: "leak"}
		forgotten, err := historyv1.NewHistoryServiceClient(c.Client.Conn()).Forget(t.Context(), forget)
		if err != nil || !slices.Equal(forgotten.GetPendingServers(), []string{leader.Name}) {
			t.Fatalf("forget returns %v (%v), want only %s pending", forgotten, err, leader.Name)
		}
		if _, err := encryptionv1.NewEncryptionServiceClient(c.Client.Conn()).RotateKeys(t.Context(), &encryptionv1.RotateKeysRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		create("after")
		leader.Start()
		leader.WaitReady()
		sameHistory(t, c, "CREATE before", "CREATE missed", "FORGET leak", "CREATE after")

		// A server that has lost its whole journal, and has a snapshot from its own rotation, copies everything.
		time.Sleep(10 * time.Second)
		for _, history := range []apiserver.HistoryConfig{{}, leader.History} {
			leader.Stop()
			leader.History = history
			leader.Start()
			leader.WaitReady()
		}
		sameHistory(t, c, "CREATE before", "CREATE missed", "FORGET leak", "CREATE after")

		// Every server reads its files again, with the new key alone.
		for _, s := range c.Servers {
			s.Kill()
		}
		for _, s := range c.Servers {
			s.Start()
		}
		sameHistory(t, c, "CREATE before", "CREATE missed", "FORGET leak", "CREATE after")
	})
}

// sameHistory waits until every server returns the same changes of the administrator, without gaps.
func sameHistory(t *testing.T, c *sim.Cluster, want ...string) {
	t.Helper()
	var first []*historyv1.Change
	for _, s := range c.Servers {
		client := s.Client("10.3.0.2")
		defer client.Close()
		c.Eventually(time.Minute, func(ctx context.Context) error {
			request := &historyv1.ListChangesRequest{Namespace: "default", User: pki.AdminIdentity().User, WithObjects: true}
			response, err := historyv1.NewHistoryServiceClient(client.Conn()).ListChanges(ctx, request)
			var got []string
			for _, change := range slices.Backward(response.GetChanges()) {
				for _, e := range change.GetEntries() {
					got = append(got, e.GetAction().String()[len("ACTION_"):]+" "+e.GetName())
				}
			}
			if err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
			if !slices.Equal(got, want) || len(response.GetGaps()) > 0 {
				return fmt.Errorf("%s returns %q with the gaps %v, want %q", s.Name, got, response.GetGaps(), want)
			}
			if first == nil {
				first = response.GetChanges()
			}
			if !slices.EqualFunc(first, response.GetChanges(), func(a, b *historyv1.Change) bool { return proto.Equal(a, b) }) {
				return fmt.Errorf("%s returns %v, and the first server %v", s.Name, response.GetChanges(), first)
			}
			return nil
		})
	}
}
