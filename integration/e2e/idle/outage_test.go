//go:build long

package idle_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

const statusLine = "systemctl show --property=StatusText "

func ownVersion() version { return version{"this build", harness.Muster(), harness.Root()} }

func TestLostQuorumIsReportedAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, ownVersion(), 3)
	first, agent := c.servers[0], c.site.Boot(t, "node", "10.0.0.9")
	agent.Must(t, first.JoinScript(t)+"systemctl enable --now muster-agent")
	first.Must(t, machines.Admin+"kubectl run broken --image=missing --image-pull-policy=Never")
	first.Wait(t, "muster status || true", "broken")
	expectQuorumLost := func() {
		t.Helper()
		for _, flags := range []string{"", "--namespace default"} {
			out := first.Must(t, "! muster status "+flags, "cannot reach server2 and server3", "Reachable: server1", "muster server recover", "found 1 problem")
			t.Log(out)
			if strings.Contains(out, "broken") {
				t.Errorf("the status has a stale problem:\n%s", out)
			}
		}
		t.Log(first.Wait(t, statusLine+"muster", "No pod can start", "10.0.0.2", "muster server recover"))
	}

	c.servers[1].Crash(t)
	c.servers[2].Crash(t)
	first.Wait(t, "muster status || true", "lost quorum")
	expectQuorumLost()

	for _, m := range []*machines.Machine{first, agent} {
		m.Crash(t)
		m.PowerOn(t)
	}
	t.Log(agent.Wait(t, statusLine+"muster-agent", "No pod can start", "10.0.0.2"))
	expectQuorumLost()

	c.servers[1].PowerOn(t)
	first.Wait(t, statusLine+"muster", "StatusText=\n")
	agent.Wait(t, statusLine+"muster-agent", "StatusText=\n")
	first.Wait(t, "muster status || true", "broken")
}

// The administrator's kubeconfig names all servers, and a client begins with any of them.
func TestStatusPrefersAServerWithQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, ownVersion(), 3)
	first := c.servers[0]
	first.Wait(t, "cat /var/lib/muster/server/kubeconfig", "10.0.0.3")
	first.Must(t, `nft 'add table inet cut; add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in tcp dport 6444 drop; add rule inet cut in tcp sport 6444 drop'`)
	first.Wait(t, statusLine+"muster", "No pod can start")
	first.Wait(t, "muster status || true", "Server server1 is unreachable")
	for range 6 {
		// After an election, the new leader cannot tell yet whether server1 is only restarting.
		out := first.Must(t, "muster status || true")
		if !strings.Contains(out, "Server server1 is unreachable") && !strings.Contains(out, "Server server1 has no contact with the leader") {
			t.Errorf("the status does not report server1:\n%s", out)
		}
	}
}

func TestStatusLineNamesTheFullDiskOfTheOnlyServer(t *testing.T) {
	t.Parallel()
	m := newCluster(t, ownVersion(), 1).servers[0]
	m.Must(t, `fallocate --length $(($(df --output=avail --block-size=1 /var | tail -1))) /var/filler`)
	t.Log(m.Wait(t, statusLine+"muster", "No pod can start", "free space"))
	m.Must(t, "cat /dev/zero >/var/rest || true")
	m.Crash(t)
	m.PowerOn(t)
	t.Log(m.Wait(t, statusLine+"muster", "No pod can start", "free space"))
	m.Must(t, "rm /var/filler /var/rest")
	m.Wait(t, "systemctl is-active muster; "+statusLine+"muster", "StatusText=\n")
}
