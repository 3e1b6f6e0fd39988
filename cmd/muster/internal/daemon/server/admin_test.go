package server_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
)

// An administrator whose kubeconfig is lost gets another one where a server is.
func TestAdminAccess(t *testing.T) {
	identity := server.Identity{DataDir: filepath.Join(t.TempDir(), "s"), Name: "s1", AdvertiseAddress: "10.0.0.1", ClusterName: "home"}
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	for _, state := range []string{"there", "lost"} {
		access, err := provision.AdminAccess(identity.DataDir, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		user := access.KeyPair.Identity()
		if access.Cluster != "home" || access.Server != "https://10.0.0.1:6443" || !slices.Equal(access.GRPC, []string{"10.0.0.1:6442"}) ||
			!slices.Contains(user.Groups, "system:masters") {
			t.Errorf("with the old file %s: %+v of %+v", state, access, user)
		}
		if err := os.Remove(identity.Kubeconfig()); err != nil && state == "there" {
			t.Fatal(err)
		}
	}
	// A recovery forgets all addresses, as those of the servers that are lost.
	m, err := join.LoadMembership(identity.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	m.APIAddresses = nil
	if err := m.Save(identity.DataDir); err != nil {
		t.Fatal(err)
	}
	access, err := provision.AdminAccess(identity.DataDir, time.Hour)
	if err != nil || access.Server != "https://127.0.0.1:6443" || !slices.Equal(access.GRPC, []string{"127.0.0.1:6442"}) {
		t.Errorf("after a recovery: %+v, %v", access, err)
	}
	if _, err := provision.AdminAccess(t.TempDir(), time.Hour); err == nil || !strings.Contains(err.Error(), "does not contain a server") {
		t.Errorf("an empty directory: %v", err)
	}
}
