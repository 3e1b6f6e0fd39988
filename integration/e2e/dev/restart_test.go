//go:build e2e

package dev_test

import (
	"fmt"
	"net"
	"strings"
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

func TestStartSaysWhyAServerIsUnreachable(t *testing.T) {
	c := harness.NewCluster(t, 1, 0)
	c.MustDev(t, "pause", "server1")
	if out := c.MustDev(t, "start", "server1"); !strings.Contains(out, "server1 is paused") {
		t.Errorf("the start of a paused server printed %q", out)
	}
	c.MustDev(t, "resume", "server1")

	c.MustDev(t, "stop")
	other, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", c.State(t).BalancerPort))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := c.Dev(t.Context(), "start", "server1"); err == nil || !strings.Contains(err.Error(), "the load balancer exited") {
		t.Errorf("with the load balancer's port in use, the error is %v", err)
	}
}
