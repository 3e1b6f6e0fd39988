//go:build e2e

// Package quickstart_test runs the README's quick start on a real cluster. It is the end-to-end test
// of `make test`.
package quickstart_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { harness.Main(m) }

// TestQuickStart does what `make up` does after the build, follows its hints, and checks that
// `make down` leaves nothing behind.
func TestQuickStart(t *testing.T) {
	before, err := harness.Footprint()
	if err != nil {
		t.Fatal(err)
	}
	c := &harness.Cluster{Name: "dev", Dir: filepath.Join(harness.ShortTempDir(t), "c")}
	out, err := harness.Run(t.Context(), "", filepath.Join(harness.Root(), "scripts", "up"), c.Name, c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	responses := regexp.MustCompile(`(?m)^I'm (whoami-deployment-\S+)$`).FindAllString(out, -1)
	if len(responses) != 8 {
		t.Errorf("%d responses, want 8:\n%s", len(responses), out)
	}
	for _, want := range []string{`(?m)^\S+ .*Running.* node1 `, `(?m)^\S+ .*Running.* node2 `, `Try next:`, `https://\S+/login#\S+`} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the output does not match %s:\n%s", want, out)
		}
	}

	checkClusterIP(t, c)
	checkLogWriter(t)

	if _, err := c.Dev(t.Context(), "kill", "server1"); err != nil {
		t.Fatal(err)
	}
	kubectl := harness.Kubectl{Path: harness.OwnKubectl(), Args: []string{"--kubeconfig", c.Kubeconfig()}}
	for _, step := range []harness.Step{
		{Args: "logs myapp-pod", Want: `^Hello Kubernetes!\n$`, Poll: true},
		{Args: "scale deployment whoami-deployment --replicas 5", Want: `scaled`, Poll: true},
		{Args: "get deployment whoami-deployment", Want: ` 5/5 `, Poll: true},
	} {
		kubectl.Do(t, step)
	}

	if err := c.Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, before.Restored)
}

// checkLogWriter checks that containers use the standalone log writer, which `make muster` embeds.
func checkLogWriter(t *testing.T) {
	t.Helper()
	now, err := harness.Footprint()
	if err != nil {
		t.Fatal(err)
	}
	processes := strings.Join(now["processes"], "\n")
	if !strings.Contains(processes, "/log-writer/muster container-log") {
		t.Errorf("no container uses the standalone log writer:\n%s", processes)
	}
}

// checkClusterIP waits until eight requests to the cluster IP reach all three pods. On a busy machine, the service
// proxy may lag behind the pods' readiness.
func checkClusterIP(t *testing.T, c *harness.Cluster) {
	t.Helper()
	url := c.MustKubectl(t, "get", "service", "whoami-clusterip", "-o", "jsonpath=http://{.spec.clusterIP}:{.spec.ports[0].port}/")
	poll.NoError(t, func() error {
		responses := map[string]int{}
		for range 8 {
			out, err := c.Exec(t.Context(), "node1", "curl", "-fsS", "--noproxy", "*", "--max-time", "5", url)
			if err != nil {
				return err
			}
			responses[out]++
		}
		if len(responses) != 3 {
			return fmt.Errorf("responses: %v, want them from 3 pods", responses)
		}
		return nil
	})
}

// TestQuickStartHasNoRouteOut checks that the namespace of a test has no interface that leads outside.
func TestQuickStartHasNoRouteOut(t *testing.T) {
	for _, family := range []string{"-4", "-6"} {
		if routes, err := harness.Output(t.Context(), "ip", family, "route", "show", "default"); err != nil || routes != "" {
			t.Errorf("default routes: %q, %v; want none", routes, err)
		}
	}
}
