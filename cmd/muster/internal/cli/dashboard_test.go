package cli_test

import (
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver"
)

func withDashboard(t *testing.T) func(*apiserver.Config) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return func(c *apiserver.Config) { c.DashboardListener = lis }
}

func TestDashboardPrintsALink(t *testing.T) {
	startServer(t, withDashboard(t))
	code, out, notes := run("dashboard")
	if code != 0 || !regexp.MustCompile(`^https://127\.0\.0\.1:\d+/login#[\w-]{43}\n$`).MatchString(out) {
		t.Fatalf("exit code %d: %s%s", code, out, notes)
	}
	if !regexp.MustCompile(`(?s)fingerprint is:\n  ([0-9A-F]{2}:){31}.*ssh -N -L \d+:127`).MatchString(notes) {
		t.Errorf("notes: %s", notes)
	}
	alice := filepath.Join(t.TempDir(), "alice")
	ends(t, 0, "", "token", "user", "alice", "--output", alice)
	ends(t, 0, "fingerprint", "dashboard", "--kubeconfig", alice)
	ends(t, 0, `dashboard +alice`, "token", "list")
	ends(t, 0, `dashboard token \w+ for alice`, "token", "revoke", "--user", "alice")
	if list := ends(t, 0, "", "token", "list"); strings.Contains(list, "alice") {
		t.Errorf("after revoking: %s", list)
	}
}

func TestDashboardIsDisabled(t *testing.T) {
	startServer(t)
	ends(t, 1, "the dashboard is disabled on this server.*dashboard-port", "dashboard")
}
