//go:build long

package hosts_test

import (
	"os"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// TestConformance runs the conformance sample and the conformance specs for Services on a guest with
// IPVS and cgroup v2. The server and the suite run at native speed. Some specs need a second node, so
// the server is a node too, with a taint that makes the scheduler prefer the guest.
func TestConformance(t *testing.T) {
	suite := os.Getenv("SUITE")
	if suite == "" {
		t.Fatal("SUITE is not set: run make conformance-ipvs")
	}
	c := newCluster(t, built+"/release")
	server := c.site.BootFresh(t, "server", hostAddress)
	server.Must(t, install+"\nkubectl taint node server native:PreferNoSchedule")
	guest := c.site.BootGuest(t, "guest", "10.0.0.2", "amd64")
	guest.Must(t, install+joinAsNode(t, &server.Shell)+orActive)
	t.Log(guest.Wait(t, describe, "cgroup v2", "ipvs"))

	run := func(name, script string) {
		t.Run(name, func(t *testing.T) {
			cmd := server.Command(t.Context(), "bash", "-ec", script)
			cmd.Dir, cmd.Stdout, cmd.Stderr = harness.Root(), os.Stdout, os.Stderr
			cmd.Env = append(os.Environ(), "KUBECONFIG="+server.Path("/var/lib/muster/server/kubeconfig"), "OUT=build/conformance-ipvs/"+name)
			if err := cmd.Run(); err != nil {
				t.Fatal(err)
			}
		})
	}
	// Concurrent specs saturate the emulated CPU, so that hooks time out and the node becomes NotReady.
	const specs = `mkdir -p "$OUT"; "$SUITE"/run -suite "$SUITE"/e2e.test -ginkgo "$SUITE"/ginkgo -out "$OUT" -procs 1 `
	// The guest needs longer to unpack the first image than a spec waits for a pod. The other images share its layers.
	run("images", `bin/muster image load "$SUITE"/images/*.tar
bin/kubectl run first-pull --image "$("$SUITE"/e2e.test --list-images | grep /e2e-test-images/agnhost: | sort -V | tail -n 1)"
bin/kubectl wait --for condition=Ready --timeout 15m pod/first-pull; bin/kubectl delete pod first-pull`)
	if os.Getenv("FOCUS") != "" {
		run("focus", specs+`-focus "$FOCUS"`)
		return
	}
	run("services", specs+`-focus '\[sig-network\] Services'`)
	run("sample", specs+"-sample")
}
