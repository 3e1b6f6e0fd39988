package health_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
)

// belongs makes a directory that of a member, whose certificate is empty.
func belongs(t *testing.T, dir, pair, service string) {
	t.Helper()
	m := join.Membership{Name: "one", ClusterID: "c", GossipKey: []byte("k"), Service: service}
	if err := errors.Join(m.Save(dir), os.MkdirAll(join.PKIDir(dir), 0o700), os.WriteFile(filepath.Join(join.PKIDir(dir), pair+".crt"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// A directory is a member's own, or has those of several; nobody is asked who cannot be.
func TestWhichMembersAreChecked(t *testing.T) {
	dir := t.TempDir()
	belongs(t, filepath.Join(dir, "server"), provision.ServerPair, "")
	belongs(t, filepath.Join(dir, "agent"), provision.NodePair, "")
	belongs(t, filepath.Join(dir, "scheduler"), provision.SchedulerPair, "scheduler")
	for below, want := range map[string]string{"": "server node scheduler", "agent": "node", "server": "server"} {
		reports, err := health.Ask(t.Context(), filepath.Join(dir, below), "")
		if err != nil {
			t.Fatal(err)
		}
		var parts []string
		for _, r := range reports {
			parts = append(parts, r.Part)
			if len(r.Failed()) == 0 {
				t.Errorf("%s is healthy without a certificate: %v", r.Part, r.Checks)
			}
		}
		if got := strings.Join(parts, " "); got != want {
			t.Errorf("below %q: %s, want %s", below, got, want)
		}
	}
	if _, err := health.Ask(context.Background(), t.TempDir(), ""); !errors.Is(err, health.ErrNoMember) {
		t.Errorf("an empty directory: %v", err)
	}
}
