//go:build long

package dev_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// All servers are lost, and the cluster is restored with its identity from a backup that one
// of them made. The kubeconfig and the node go on without anybody's help, and a server of the old
// cluster that comes back stops.
func TestRestoredClusterKeepsItsIdentity(t *testing.T) {
	c := harness.NewCluster(t, 3, 1)
	c.MustKubectl(t, "create", "secret", "generic", "db", "--from-literal", "password=sesame")
	poll.NoError(t, func() error { // A server that has just begun names its place within seconds.
		out, err := harness.Run(t.Context(), "", harness.Muster(), "backup", "now", "--kubeconfig", c.Kubeconfig())
		if err == nil && !strings.Contains(out, "server1/backups: saved") {
			err = errors.New(out)
		}
		return err
	})
	c.MustKubectl(t, "delete", "secret", "db")
	identity := map[string][]string{}
	for _, server := range []string{"server1", "server2", "server3"} {
		out := c.MustExec(t, server, "ip", "-4", "-brief", "address", "show", "eth0")
		ip, _, _ := strings.Cut(strings.Fields(out)[2], "/")
		identity[server] = []string{"--name", server, "--advertise-address", ip, "--data-dir", filepath.Join(c.Dir, server)}
		c.MustDev(t, "kill", server)
	}
	old := filepath.Join(c.Dir, "server1.old")
	if err := os.Rename(filepath.Join(c.Dir, "server1"), old); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(old, "backups", "*.age"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	c.MustExec(t, "server1", append([]string{harness.Muster(), "backup", "restore-cluster", files[len(files)-1], "--keep-identity"}, identity["server1"]...)...)
	c.Background(t, "server1", append([]string{"server"}, identity["server1"]...)...)

	// The node tells of a pod that it is given, although it has no image for it.
	const pod = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"new"},"spec":{"nodeName":"node1","containers":[{"name":"c","image":"none","imagePullPolicy":"Never"}]}}`
	soon := func(stdin string, args ...string) { // The balancer may still try servers that are gone.
		t.Helper()
		poll.NoError(t, func() error {
			_, err := c.Kubectl(t.Context(), harness.OwnKubectl(), stdin, args...)
			return err
		})
	}
	soon(pod, "apply", "-f", "-")
	soon("", "wait", "--for=jsonpath={.status.startTime}", "pod/new")
	soon("", "wait", "--for=condition=Ready", "node/node1")

	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	if out, err := c.Exec(ctx, "server2", append([]string{harness.Muster(), "server"}, identity["server2"]...)...); err == nil || !strings.Contains(out, "whose data is now obsolete") {
		t.Errorf("a server of the old cluster: %v\n%s", err, out)
	}
	soon("", "get", "secret", "db")
}
