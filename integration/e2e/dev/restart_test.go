//go:build e2e

package dev_test

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// A machine that is started anew has the cluster's files, and neither its processes nor
// its network. `muster dev up` starts it again.
func TestUpAfterAReboot(t *testing.T) {
	c := harness.NewCluster(t, 1, 1)
	runPod(t, c)
	for _, pid := range processes(t, c) {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	harness.MustRun(t, "ip", "link", "delete", fmt.Sprintf("muster-dev%d", c.State(t).Index))
	// The kernel takes a moment to end what was killed; the cluster runs until then.
	poll.NoError(t, func() error {
		_, err := c.Dev(t.Context(), "up")
		return err
	})
	c.MustKubectl(t, "wait", "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", "pod/sleeper")
}

// The kubeconfig names the load balancer, which notices a restarted server only at its next health check.
func TestKubectlConnectsAsSoonAsTheOnlyServerHasStarted(t *testing.T) {
	c := harness.NewCluster(t, 1, 0)
	// Whether a request precedes that check depends on timing.
	for range 5 {
		c.MustDev(t, "kill", "server1")
		if out, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "get", "--raw=/livez"); err == nil {
			t.Fatalf("a killed server responded: %s", out)
		}
		c.MustDev(t, "start", "server1")
		c.MustKubectl(t, "get", "--raw=/livez")
	}
}
