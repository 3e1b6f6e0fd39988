//go:build e2e

package systemd_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// TestFirstMistakes makes those of the first day with the second machine. The log says what
// to do, and doing so helps.
func TestFirstMistakes(t *testing.T) {
	site := machines.New(t)
	first, second, third := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2"), site.Boot(t, "third", "10.0.0.3")
	run := func(m *machines.Machine, script string, want ...string) string {
		t.Helper()
		out, err := m.Run(t.Context(), "", script)
		if err != nil {
			t.Fatalf("%s: %s: %v\n%s", m.Name, script, err, out)
		}
		for _, words := range want {
			if !strings.Contains(out, words) {
				t.Errorf("%s: %s does not say %q:\n%s", m.Name, script, words, out)
			}
		}
		return out
	}
	run(first, "systemctl enable --now muster")
	token := strings.TrimSpace(run(first, "muster token create 2>/dev/null"))
	add := "echo 'join: " + token + "' >>/etc/muster/muster.yaml; "
	// The service tries again and again; its log says why.
	refused := func(m *machines.Machine, why string) {
		t.Helper()
		run(m, "systemctl start muster; timeout 20 bash -c 'until grep -F \"$0\" /var/log/services/muster.log; do sleep 0.1; done' '"+why+"' && systemctl stop muster")
	}
	run(third, add+"systemctl enable --now muster-agent")

	// Two machines have one name. The second is no member afterwards.
	run(second, "hostname third; "+add)
	refused(second, `node "third" is in the cluster and alive: choose another --name`)
	if out := run(first, "muster members"); strings.Contains(out, "third") {
		t.Errorf("a server without a node has joined:\n%s", out)
	}

	// The token was forgotten, so the machine is a cluster of its own.
	run(second, "hostname second; sed -i /^join/d /etc/muster/muster.yaml; systemctl enable --now muster")
	run(second, "systemctl stop muster; "+add)
	refused(second, "run `muster uninstall` first")
	run(second, "muster uninstall --yes", "still has a token")
	run(second, "systemctl enable --now muster && muster members || tail /var/log/services/muster.log", "first ", "second ")
}
