package server

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func TestARestoredServerStartsWithItsOldConfiguration(t *testing.T) {
	token := join.Token{Addresses: []string{"192.0.2.9:6442"}, Pin: "sha256:00", ID: "i", Secret: "s"}.String()
	logger := slog.New(slog.DiscardHandler)
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c"}
	if _, err := identity.Restore(t.Context(), backup.File("../../../../../integration/e2e/released/testdata/1/backup.snap"), false, apiserver.ClusterRestore{NewMachines: true, Out: t.Output()}); err != nil {
		t.Fatal(err)
	}
	if m, err := identity.ensure(t.Context(), logger, token, true); err != nil || len(m.APIAddresses) != 1 {
		t.Errorf("a restored server knows %v: %v", m.APIAddresses, err)
	}

	identity.DataDir = filepath.Join(t.TempDir(), "server")
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.ensure(t.Context(), logger, token, false); !errors.Is(err, join.ErrOtherCluster) ||
		!strings.Contains(err.Error(), "missed a CA rotation") {
		t.Errorf("a server that formed its own cluster: %v", err)
	}
}
