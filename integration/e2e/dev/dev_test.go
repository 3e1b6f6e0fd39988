//go:build e2e

// Package dev_test starts and stops clusters on this machine and checks what they leave behind.
package dev_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// processes are all that a cluster recorded.
func processes(t *testing.T, c *harness.Cluster) []int {
	t.Helper()
	state := c.State(t)
	out := []int{state.Balancer.PID}
	for _, m := range state.Members {
		for _, p := range m.Processes {
			out = append(out, p.PID)
		}
	}
	return out
}

func runPod(t *testing.T, c *harness.Cluster) {
	t.Helper()
	harness.Must(t, c.LoadImages(t.Context()))
	c.MustKubectl(t, "run", "sleeper", "--image", "busybox", "--command", "--", "sleep", "3600")
	c.MustKubectl(t, "wait", "--for=condition=Ready", "pod/sleeper")
}

func TestMain(m *testing.M) { harness.Main(m) }

func TestDownLeavesNothingWhateverHappened(t *testing.T) {
	for name, harm := range map[string]func(t *testing.T, c *harness.Cluster){
		"nothing": func(*testing.T, *harness.Cluster) {},
		"kill -9 of everything": func(t *testing.T, c *harness.Cluster) {
			for _, pid := range processes(t, c) {
				if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
			}
		},
		"its state is lost": func(t *testing.T, c *harness.Cluster) {
			if err := os.Remove(filepath.Join(c.Dir, "cluster.json")); err != nil {
				t.Fatal(err)
			}
		},
		"a node was killed": func(t *testing.T, c *harness.Cluster) {
			c.MustDev(t, "kill", "node1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			before, err := harness.Footprint()
			if err != nil {
				t.Fatal(err)
			}
			c := harness.NewCluster(t, 1, 1)
			runPod(t, c)
			harm(t, c)
			if err := c.Down(t.Context()); err != nil {
				t.Fatal(err)
			}
			poll.NoError(t, before.Restored)
			if _, err := os.Stat(c.Dir); !os.IsNotExist(err) {
				t.Errorf("the directory is still there: %v", err)
			}
		})
	}
}

func TestUpAfterAStop(t *testing.T) {
	before, err := harness.Footprint()
	if err != nil {
		t.Fatal(err)
	}
	c := harness.NewCluster(t, 1, 1)
	c.MustKubectl(t, "create", "configmap", "kept")
	for _, step := range []struct{ command, state string }{
		{"stop", "stopped"}, {"stop", "stopped"}, {"up", "running"}, {"kill node1", "partial"}, {"kill server1", "stopped"}, {"up", "running"},
	} {
		words := strings.Fields(step.command)
		c.MustDev(t, words[0], words[1:]...)
		out, err := harness.Output(t.Context(), harness.Muster(), "dev", "ls")
		if want := step.state + " 1 1 " + c.Dir; err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("after %s, want %q: %v\n%s", step.command, want, err, out)
		}
	}
	c.MustKubectl(t, "get", "configmap", "kept")
	if err := c.Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, before.Restored)
}

func TestClustersSideBySide(t *testing.T) {
	a, b := harness.NewCluster(t, 1, 1), harness.NewCluster(t, 1, 1, "--pool")
	a.MustKubectl(t, "create", "namespace", "only-in-a")
	if out := b.MustKubectl(t, "get", "namespaces"); strings.Contains(out, "only-in-a") {
		t.Errorf("two clusters share state:\n%s", out)
	}
	if err := a.Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	runPod(t, b)
	if _, err := b.Dev(t.Context(), "up"); err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("the same cluster twice: %v", err)
	}
	askExample(t, b)
}

// askExample asks the examples' load balancer at its address of the pool, as any machine of the
// network can.
func askExample(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, example := range []string{"whoami-deployment", "whoami-loadbalancer"} {
		c.MustKubectl(t, "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples", example+".yaml"))
	}
	c.MustKubectl(t, "rollout", "status", "deployment/whoami-deployment")
	address := c.MustKubectl(t, "get", "service", "whoami-loadbalancer", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}")
	if !strings.HasPrefix(address, "10.89.") || !strings.HasSuffix(address, ".200") {
		t.Fatalf("the load balancer has %q, want the first address of the pool", address)
	}
	client := http.Client{Timeout: time.Second}
	poll.NoError(t, func() error {
		answer, err := client.Get("http://" + address)
		if err != nil {
			return err
		}
		return answer.Body.Close()
	})
}

func TestKubectlSurvivesTheLossOfAnyServer(t *testing.T) {
	c := harness.NewCluster(t, 3, 0)
	for i := 1; i <= 3; i++ {
		server := fmt.Sprintf("server%d", i)
		c.MustDev(t, "kill", server)
		if err := poll.Until(t.Context(), func() error {
			_, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "create", "configmap", server)
			if err != nil && strings.Contains(err.Error(), "already exists") {
				return nil // An earlier attempt was stored, and only its response was lost.
			}
			return err
		}); err != nil {
			t.Errorf("without %s: %v", server, err)
		}
		c.MustDev(t, "start", server)
		poll.NoError(t, func() error {
			out, err := c.Dev(t.Context(), "status")
			if err == nil && strings.Count(out, "yes") != 3 {
				err = fmt.Errorf("not all servers are ready:\n%s", out)
			}
			return err
		})
	}
	out := c.MustKubectl(t, "get", "configmaps", "-o", "name")
	for i := 1; i <= 3; i++ {
		if !strings.Contains(out, fmt.Sprintf("configmap/server%d", i)) {
			t.Errorf("a write that was acknowledged is lost: %s", out)
		}
	}
}
