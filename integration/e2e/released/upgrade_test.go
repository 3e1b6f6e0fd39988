//go:build long

package released_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
)

// TestRollingUpgrade upgrades a cluster of the previous release: first the servers, one at a time and
// under load, then the agent of a node with running pods, and finally the feature level.
func TestRollingUpgrade(t *testing.T) {
	release := harness.LatestRelease()
	released := releasedBinary(t, release)
	c := newCluster(t, released)
	c.deployExamples(t)

	upgradeServers(t, c, released)
	upgradeAgent(t, c, released)
	if release.Level < apiserver.FeatureLevel {
		raiseLevel(t, c, released)
	}
	c.awaitSameState(t)
}

func (c *cluster) deployExamples(t *testing.T) {
	c.kubectl(t, "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples"))
	c.kubectl(t, "run", "sleeper", "--image=busybox", "--", "sh", "-c", "echo started; until [ -e /exit ]; do sleep 0.2; done")
	c.await(t, "started", "logs", "sleeper")
	c.await(t, "successfully rolled out", "rollout", "status", "--watch=false", "deployment/whoami-deployment")
}

// upgradeServers also rolls the first server back once. No write may fail, and a port-forward
// through another server must stay open.
func upgradeServers(t *testing.T, c *cluster, released string) {
	load := startLoad(t, c)
	load.awaitWrites(50)
	for _, step := range []struct{ server, binary, other string }{
		{"server1", harness.Muster(), "server2"},
		{"server1", released, "server3"},
		{"server1", harness.Muster(), "server2"},
		{"server2", harness.Muster(), "server3"},
		{"server3", harness.Muster(), "server1"},
	} {
		stopForwarding := portForward(t, c, step.other)
		c.stopServer(t, step.server)
		load.awaitWrites(50)
		c.startServer(t, step.server, step.binary)
		load.awaitWrites(50)
		stopForwarding()
	}
	load.finish()
	c.awaitSameState(t)
}

// portForward sends requests to a pod through one server until stop is called. Any failed request
// fails the test.
func portForward(t *testing.T, c *cluster, server string) (stop func()) {
	t.Helper()
	kubectl := start(t, harness.OwnKubectl(), "--kubeconfig", c.Kubeconfig(), c.serverFlag(t, server),
		"port-forward", "deployment/whoami-deployment", ":8000")
	var address string
	kubectl.await(t, func() error {
		address = regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(kubectl.out.String())
		if address == "" {
			return errors.New("port-forward has not printed its address")
		}
		return nil
	})
	client := &http.Client{Timeout: poll.Limit}
	ctx, cancel := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	requests.Go(func() {
		for ctx.Err() == nil {
			response, err := client.Get("http://" + address)
			if err == nil {
				_, err = io.Copy(io.Discard, response.Body)
				response.Body.Close()
			}
			if err != nil {
				t.Errorf("port-forward through %s: %v", server, err)
				return
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	})
	t.Cleanup(requests.Wait)
	return func() {
		cancel()
		requests.Wait()
		kubectl.stop(t)
	}
}

// upgradeAgent upgrades the agent, rolls it back and upgrades it again. Each agent must adopt the
// running containers.
func upgradeAgent(t *testing.T, c *cluster, released string) {
	containers := func() string {
		return c.kubectl(t, "get", "pods", "-l", "app=whoami", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
	}
	before := containers()
	if before == "" {
		t.Fatal("the example has no containers")
	}
	for _, binary := range []string{harness.Muster(), released, harness.Muster()} {
		c.replaceAgent(t, binary)
		c.await(t, "running", "exec", "sleeper", "--", "echo", "running")
		c.await(t, "started", "logs", "sleeper")
		if after := containers(); after != before {
			t.Errorf("the agent of %s replaced containers %s with %s", binary, before, after)
		}
	}
	// The exec may be killed together with its container, so its result does not matter.
	_, _ = c.Kubectl(t.Context(), harness.OwnKubectl(), "", "exec", "sleeper", "--", "touch", "/exit")
	c.await(t, "restarts=1 Running", "get", "pod", "sleeper", "-o", "jsonpath=restarts={.status.containerStatuses[0].restartCount} {.status.phase}")
	c.await(t, "started", "logs", "sleeper")
	// The last agent has now reported pod status, so this comparison cannot be too early.
	if after := containers(); after != before {
		t.Errorf("the upgrade replaced containers %s with %s", before, after)
	}
}

// raiseLevel checks that a server of the release can neither restart nor join after the confirmation.
func raiseLevel(t *testing.T, c *cluster, released string) {
	harness.MustOutput(t, harness.Muster(), "upgrade", "confirm", "--kubeconfig", c.Kubeconfig())
	c.awaitSameState(t) // Every server has now applied the new level.

	c.stopServer(t, "server3")
	checkRejected(t, "needs feature level", released, c.startArgs("server3")...)
	c.startServer(t, "server3", harness.Muster())

	token := strings.TrimSpace(harness.MustOutput(t, harness.Muster(), "token", "create", "--role", "server", "--kubeconfig", c.Kubeconfig()))
	ip := c.Member(t, "server1").IP
	bridge := ip[:strings.LastIndex(ip, ".")] + ".1" // The test's own address in the cluster's network.
	checkRejected(t, "too old for this cluster", released,
		"server", "--join", token, "--name", "server4", "--advertise-address", bridge, "--data-dir", filepath.Join(t.TempDir(), "server4"))
}

// checkRejected checks that a command fails with a message.
func checkRejected(t *testing.T, message, name string, args ...string) {
	t.Helper()
	p := start(t, name, args...)
	poll.True(t, p.cmd.String()+" exits", p.exited)
	if p.cmd.ProcessState.Success() || !strings.Contains(p.out.String(), message) {
		t.Errorf("%s: %s, want a failure with %q", p.cmd, p.cmd.ProcessState, message)
	}
}
