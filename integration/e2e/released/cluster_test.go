//go:build long

package released_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

var servers = []string{"server1", "server2", "server3"}

// cluster is a dev cluster of three servers and one node, whose binaries can be replaced.
type cluster struct{ *harness.Cluster }

func newCluster(t *testing.T, binary string, flags ...string) *cluster {
	t.Helper()
	c := harness.NewClusterOf(t, binary, len(servers), 1, flags...)
	harness.Must(t, c.LoadImages(t.Context()))
	return &cluster{c}
}

// serverFlag makes kubectl bypass the load balancer.
func (c *cluster) serverFlag(t *testing.T, name string) string {
	t.Helper()
	return "--server=https://" + c.Member(t, name).IP + ":6443"
}

// dial returns the administrator's client for all servers.
func (c *cluster) dial(t *testing.T) *sdk.Client {
	t.Helper()
	admin, err := harness.Administrator(c.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for _, server := range servers {
		addresses = append(addresses, c.Member(t, server).IP+":6442")
	}
	// On a busy machine, a server can be silent for a second. The client would then fail over, and fail its pending writes.
	client, err := sdk.Dial(sdk.Config{Servers: addresses, TLS: admin.PeerTLS(pki.IsServer, "h2"), ProbeTimeout: poll.Limit})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func (c *cluster) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return harness.MustOutput(t, harness.OwnKubectl(), append([]string{"--kubeconfig", c.Kubeconfig()}, args...)...)
}

// await repeats kubectl until it succeeds and its output contains want.
func (c *cluster) await(t *testing.T, want string, args ...string) {
	t.Helper()
	poll.NoError(t, func() error {
		out, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", args...)
		if err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("kubectl %s printed %q, want %q", strings.Join(args, " "), out, want)
		}
		return err
	})
}

// startArgs returns the arguments with which a binary starts itself as a member's process.
func (c *cluster) startArgs(process string) []string {
	return []string{"dev", "start", "--name", c.Name, "--data-dir", c.Dir, process}
}

// stopServer shuts a server down gracefully.
func (c *cluster) stopServer(t *testing.T, name string) {
	t.Helper()
	pid := c.Member(t, name).Processes[0].PID
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	poll.True(t, name+" exits", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
}

func (c *cluster) startServer(t *testing.T, name, binary string) {
	t.Helper()
	harness.MustOutput(t, binary, c.startArgs(name)...)
	c.await(t, "ok", c.serverFlag(t, name), "get", "--raw", "/readyz")
}

func (c *cluster) replaceAgent(t *testing.T, binary string) {
	t.Helper()
	c.MustDev(t, "kill", "node1/agent")
	harness.MustOutput(t, binary, c.startArgs("node1/agent")...)
	c.await(t, "True", "get", "node", "node1", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`)
}

// awaitSameState waits until all servers run the version under test and report the same state hash.
func (c *cluster) awaitSameState(t *testing.T) {
	t.Helper()
	version := harness.MustOutput(t, harness.Muster(), "--version")
	poll.NoError(t, func() error {
		out, err := harness.Output(t.Context(), harness.Muster(), "member", "--kubeconfig", c.Kubeconfig(), "-o", "json")
		if err != nil {
			return err
		}
		var response clusterv1.ListMembersResponse
		if err := protojson.Unmarshal([]byte(out), &response); err != nil {
			return err
		}
		members := response.GetMembers()
		if len(members) != len(servers) {
			return fmt.Errorf("want %d servers:\n%s", len(servers), out)
		}
		for _, m := range members {
			if !strings.HasSuffix(version, " "+m.GetVersion()+"\n") {
				return fmt.Errorf("%s does not run %s:\n%s", m.GetId(), strings.TrimSpace(version), out)
			}
			if m.StateHash == nil || m.GetStateHash() != members[0].GetStateHash() {
				return fmt.Errorf("the state hashes differ:\n%s", out)
			}
		}
		return nil
	})
}
