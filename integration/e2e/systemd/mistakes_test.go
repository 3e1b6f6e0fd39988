//go:build long

package systemd_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// TestFirstMistakes makes a newcomer's mistakes while adding a machine. The log must say what to
// do, and doing so must help.
func TestFirstMistakes(t *testing.T) {
	t.Parallel()
	site := machines.New(t)
	first, second, third := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2"), site.Boot(t, "third", "10.0.0.3")
	first.Must(t, "systemctl enable --now muster")
	addToken := first.JoinScript(t)
	rejected := func(reason string) {
		t.Helper()
		second.Must(t, "systemctl --no-block start muster")
		second.Wait(t, "journalctl --unit=muster --priority=err", reason)
		second.Must(t, "systemctl stop muster")
	}
	third.Must(t, addToken+"systemctl enable --now muster-agent")
	third.Must(t, "! grep ^join: /etc/muster/muster.yaml && systemctl restart muster-agent")

	// Two machines have the same name. The second must not become a member.
	second.Must(t, addToken+"hostname third")
	rejected(`node "third" is in the cluster and alive: choose another --name`)
	if out := first.Must(t, "muster member"); strings.Contains(out, "third") {
		t.Errorf("a server without a node has joined:\n%s", out)
	}

	// The token was forgotten, so the machine formed a separate cluster.
	second.Must(t, "hostname second; sed -i /^join/d /etc/muster/muster.yaml; systemctl enable --now muster")
	second.Must(t, addToken+"systemctl stop muster")
	rejected("run `muster uninstall` first")
	second.Must(t, "muster uninstall --yes", "still contains a join token")
	second.Must(t, "systemctl enable --now muster; muster member", "first ", "second ")

	// Log lines carry their priority, and journald removes the prefix.
	first.Wait(t, "journalctl --unit=muster --priority=info..info --output=cat", "\ntime=", "server is ready")
	if out := first.Must(t, "journalctl --unit=muster --priority=warning"); strings.Contains(out, "level=INFO") {
		t.Errorf("info lines have a higher priority:\n%s", out)
	}
	// The upgrader warns while its server is stopped.
	first.Must(t, "systemctl stop muster; systemctl restart muster-upgrade")
	first.Wait(t, "journalctl --unit=muster-upgrade --priority=warning..warning", "level=WARN")
}
