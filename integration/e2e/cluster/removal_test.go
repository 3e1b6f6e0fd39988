//go:build long

package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestRemovedServers removes servers that run and one that does not. None may
// come back by itself; with a new directory and a token it may.
func TestRemovedServers(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3, 0)
	members := func(args ...string) string {
		t.Helper()
		return harness.MustRun(t, harness.Muster(), append(append([]string{"member"}, args...), "--kubeconfig", c.Kubeconfig())...)
	}
	const again = "to join again, move"
	removed := []string{"was removed from the cluster", again, "muster token create"}
	kept := func(names ...string) {
		t.Helper()
		out := members()
		if strings.Count(out, ":6443") != len(names) {
			t.Errorf("members are not %v:\n%s", names, out)
		}
		for _, name := range names {
			if !strings.Contains(out, name) {
				t.Errorf("%s is no member:\n%s", name, out)
			}
		}
	}
	machine3, dir3 := &machine{namespace: "muster-" + c.Name + ".server3"}, filepath.Join(c.Dir, "server3")
	args3 := []string{"server", "--name", "server3", "--advertise-address", addressOf(t, c, 13), "--data-dir", dir3}

	// Removed while it was down, it does not come back with its old data.
	c.MustDev(t, "kill", "server3")
	members("remove", "server3")
	for range 3 {
		machine3.refuses(t, args3, removed...)
	}
	kept("server1", "server2")

	// It joins again as its message tells.
	if err := os.Rename(dir3, dir3+".old"); err != nil {
		t.Fatal(err)
	}
	server3 := machine3.start(t, append([]string{harness.Muster()}, append(args3, "--join", c.Token(t, "--role", "server"))...)...)
	server3.says(t, "server is ready")
	kept("server1", "server2", "server3")

	// A follower that runs ends when it is removed.
	members("remove", "server3")
	for _, words := range removed {
		server3.says(t, words)
	}
	machine3.refuses(t, args3, removed...)
	kept("server1", "server2")

	// So does the leader.
	leader := leaderOf(t, members())
	members("remove", leader)
	endsSaying(t, c, leader, removed...)
	out, err := c.Dev(t.Context(), "start", leader)
	if err == nil { // it answered before it knew
		endsSaying(t, c, leader, removed...)
	} else {
		refusal(t, out, err, removed...)
	}
	if out := members(); strings.Count(out, ":6443") != 1 || strings.Contains(out, leader) {
		t.Errorf("members:\n%s", out)
	}
}

// endsSaying waits until a dev cluster's server has ended and checks what it said last.
func endsSaying(t *testing.T, c *harness.Cluster, name string, want ...string) {
	t.Helper()
	poll.NoError(t, func() error {
		content, err := os.ReadFile(filepath.Join(c.Dir, "logs", name+"-server.log"))
		if err != nil {
			return err
		}
		last := string(content[max(0, strings.LastIndex(string(content), "\nmuster: ")):])
		if strings.Contains(last, "\ntime=") {
			return fmt.Errorf("%s was started again, and has not ended", name)
		}
		for _, words := range want {
			if !strings.Contains(last, words) {
				return fmt.Errorf("%s did not say %q: %s", name, words, last[max(0, len(last)-1000):])
			}
		}
		return nil
	})
}

// leaderOf reads who leads from what muster member prints.
func leaderOf(t *testing.T, members string) string {
	t.Helper()
	for line := range strings.Lines(members) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[1] == "leader" {
			return fields[0]
		}
	}
	t.Fatalf("nobody leads:\n%s", members)
	return ""
}
