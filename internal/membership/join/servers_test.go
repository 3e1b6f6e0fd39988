package join_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// servers answers as a cluster that grows and is away for a while.
type servers struct {
	calls      int
	networking *clusterv1.Networking
	unconfined bool
}

func (s *servers) ListMembers(context.Context, *clusterv1.ListMembersRequest, ...grpc.CallOption) (*clusterv1.ListMembersResponse, error) {
	s.calls++
	out := &clusterv1.ListMembersResponse{ClusterId: "c", Networking: s.networking, Members: []*clusterv1.Member{{ApiAddress: "10.0.0.1:6442"}}}
	out.NoSeccompDefault = s.unconfined
	switch {
	case s.calls == 2:
		return nil, errors.New("no server answers")
	case s.calls == 3:
		out.ClusterId = "another"
		out.Members[0].ApiAddress = "10.9.9.9:6442"
	case s.calls > 3:
		out.Members = append(out.Members, &clusterv1.Member{ApiAddress: "10.0.0.2:6442"}, &clusterv1.Member{Id: "silent"})
	}
	return out, nil
}

func TestKeepServers(t *testing.T) {
	dir := t.TempDir()
	m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: make([]byte, 32), APIAddresses: []string{"10.0.0.1:6442"}}
	if err := m.Save(dir); err != nil {
		t.Fatal(err)
	}
	want := []string{"10.0.0.1:6442", "10.0.0.2:6442"}
	randtest.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		var reported [][]string
		err := join.KeepServers(ctx, slog.New(slog.DiscardHandler), dir, "", m, &servers{}, func(m join.Membership) { reported = append(reported, m.APIAddresses) })
		if err != nil {
			t.Fatal(err)
		}
		if len(reported) != 1 || !slices.Equal(reported[0], want) {
			t.Errorf("told %v", reported)
		}
	})
	got, err := join.LoadMembership(dir)
	if err != nil || !slices.Equal(got.APIAddresses, want) || got.GossipAddresses[1] != "10.0.0.2:7946" {
		t.Errorf("kept %+v, %v", got, err)
	}
}

// A node went back to a version that knows only the default addresses, and forward again.
func TestKeepServersPutsAddressesBack(t *testing.T) {
	dir := t.TempDir()
	m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: make([]byte, 32), APIAddresses: []string{"10.0.0.1:6442"}}
	plan, err := clusternetwork.Choice{Domain: "k8s.example"}.Plan()
	if err != nil {
		t.Fatal(err)
	}
	lister := &servers{networking: plan.Message()}
	for _, want := range []string{"restart it", ""} {
		ctx, cancel := context.WithCancel(t.Context())
		if want == "" {
			cancel()
		}
		err := join.KeepServers(ctx, slog.New(slog.DiscardHandler), dir, "", m, lister, func(join.Membership) {})
		cancel()
		if want == "" != (err == nil) || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%v, not %q", err, want)
		}
		if m, err = join.LoadMembership(dir); err != nil || m.Networking != plan {
			t.Fatalf("it knows %+v, %v", m.Networking, err)
		}
		lister.calls = 0
	}
}

// Servers that learn of other addresses do not all start again at the same time.
func TestServersRestartOneAtATime(t *testing.T) {
	plan, err := clusternetwork.Choice{Domain: "k8s.example"}.Plan()
	if err != nil {
		t.Fatal(err)
	}
	m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: make([]byte, 32), APIAddresses: []string{"10.0.0.3:6442", "10.0.0.1:6442", "10.0.0.2:6442"}}
	for own, want := range map[string]time.Duration{"10.0.0.1": 0, "10.0.0.2": 40 * time.Second, "10.0.0.3": 80 * time.Second, "10.0.0.9": 0} {
		dir := t.TempDir()
		randtest.Bubble(t, func(t *testing.T) {
			begin := time.Now()
			err := join.KeepServers(t.Context(), slog.New(slog.DiscardHandler), dir, own, m, &servers{networking: plan.Message()}, func(join.Membership) {})
			if took := time.Since(begin); err == nil || took != want {
				t.Errorf("%s ends after %s, want %s: %v", own, took, want, err)
			}
		})
	}
}

// A list that cannot be written, as on a full disk, ends nobody: it is used, and
// written once that is possible.
func TestKeepServersOnAFullDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "member")
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // no file can be made below a file
		t.Fatal(err)
	}
	m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: make([]byte, 32)}
	randtest.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		reported := 0
		err := join.KeepServers(ctx, slog.New(slog.DiscardHandler), dir, "", m, &servers{calls: 3}, func(join.Membership) {
			reported++
			time.AfterFunc(5*time.Minute, func() { _ = os.Remove(dir) })
		})
		if err != nil || reported != 1 {
			t.Errorf("told %d times, %v", reported, err)
		}
	})
	if got, err := join.LoadMembership(dir); err != nil || len(got.APIAddresses) != 2 {
		t.Errorf("kept %+v, %v", got, err)
	}
}

// young is a server that has just started: it knows who the others are before it knows
// where.
type young struct{}

func (young) ListMembers(context.Context, *clusterv1.ListMembersRequest, ...grpc.CallOption) (*clusterv1.ListMembersResponse, error) {
	return &clusterv1.ListMembersResponse{ClusterId: "c", Members: []*clusterv1.Member{{ApiAddress: "10.0.0.1:6442"}, {Id: "silent"}}}, nil
}

func TestKeepServersWhileOneIsSilent(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m := join.Membership{Name: "n1", ClusterID: "c", APIAddresses: []string{"10.0.0.1:6442", "10.0.0.2:6442"}}
		if err := join.KeepServers(ctx, slog.New(slog.DiscardHandler), t.TempDir(), "", m, young{}, func(m join.Membership) { t.Errorf("told %v", m.APIAddresses) }); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSeccompDefaultIsFollowedAndSaved(t *testing.T) {
	for _, want := range []bool{true, false} {
		dir := t.TempDir()
		m := join.Membership{Name: "n1", ClusterID: "c", GossipKey: make([]byte, 32), APIAddresses: []string{"10.0.0.1:6442"}, NoSeccompDefault: !want}
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // The first refresh still runs.
		err := join.KeepServers(ctx, slog.New(slog.DiscardHandler), dir, "", m, &servers{unconfined: want}, func(next join.Membership) { m = next })
		if err != nil {
			t.Fatal(err)
		}
		saved, err := join.LoadMembership(dir)
		if err != nil || saved.NoSeccompDefault != want || m.NoSeccompDefault != want {
			t.Errorf("saved %v and reported %v, want %v: %v", saved.NoSeccompDefault, m.NoSeccompDefault, want, err)
		}
	}
}

func TestLargeClustersPollRarelyUnlessAwaited(t *testing.T) {
	for nodes, want := range map[int][2]uint32{3: {0, 0}, 500: {50, 5}, 5000: {60, 50}} {
		if got := [2]uint32{join.RefreshSeconds(nodes, false), join.RefreshSeconds(nodes, true)}; got != want {
			t.Errorf("%d nodes: got %v seconds, want %v", nodes, got, want)
		}
	}
}
