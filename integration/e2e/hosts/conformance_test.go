//go:build long

package hosts_test

import (
	"os"
	"testing"

	"github.com/musterhq/muster/integration/conformance/kubernetes"
	"github.com/musterhq/muster/integration/framework/harness"
)

// TestConformance runs the conformance sample and the conformance specs of sig-network on two
// guests with IPVS and cgroup v2. The server and the suite run at native speed.
func TestConformance(t *testing.T) {
	suite, focus := os.Getenv("SUITE"), os.Getenv("FOCUS")
	if suite == "" {
		t.Fatal("SUITE is not set: run make conformance-ipvs")
	}
	if focus == "" {
		sample, err := conformance.Sample()
		if err != nil {
			t.Fatal(err)
		}
		focus = `\[sig-network\]|` + conformance.Expression(sample)
	}
	c := newCluster(t, built+"/release")
	server := c.site.BootFresh(t, "server", hostAddress)
	server.Must(t, install+"--role server")
	for name, address := range map[string]string{"node1": "10.0.0.2", "node2": "10.0.0.3"} {
		guest := c.site.BootGuest(t, name, address, "amd64")
		guest.Must(t, install+joinAsNode(t, &server.Shell)+orActive)
		t.Log(guest.Wait(t, describe, "cgroup v2", "ipvs"))
	}

	const script = `mkdir -p build/conformance-ipvs
bin/muster image load "$0"/images/*.tar
"$0"/run -suite "$0"/e2e.test -ginkgo "$0"/ginkgo -out build/conformance-ipvs -procs 3 -focus "$1"`
	cmd := server.Command(t.Context(), "bash", "-ec", script, suite, focus)
	cmd.Dir, cmd.Stdout, cmd.Stderr = harness.Root(), os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), "KUBECONFIG="+server.Path("/var/lib/muster/server/kubeconfig"))
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}
