//go:build e2e

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// kubectl runs our own kubectl and ends the test when it fails.
func kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return cluster.MustKubectl(t, args...)
}

// deleteNamespace deletes a namespace and waits until it is gone. The example
// pod's shell ignores SIGTERM, so it is not given its 30 seconds. It ends with the rest.
func deleteNamespace(t *testing.T, namespace string) {
	t.Helper()
	for _, args := range [][]string{
		{"-n", namespace, "delete", "pod", "myapp-pod", "--grace-period=1", "--ignore-not-found", "--wait=false"},
		{"delete", "namespace", namespace},
	} {
		if _, err := cluster.Kubectl(contextOf(t), harness.OwnKubectl(), "", args...); err != nil {
			t.Error(err)
		}
	}
}

// apply applies a manifest and returns what kubectl printed.
func apply(t *testing.T, manifest string) (string, error) {
	t.Helper()
	return cluster.Kubectl(t.Context(), harness.OwnKubectl(), manifest, "apply", "-f", "-")
}

// contextOf is the test's context, or a fresh one while the test cleans up.
func contextOf(t *testing.T) context.Context {
	if t.Context().Err() != nil {
		return context.Background()
	}
	return t.Context()
}

// contains returns an error that names each wanted string that the text lacks.
func contains(text string, wanted ...string) error {
	var errs []error
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			errs = append(errs, fmt.Errorf("%q is missing in\n%.3000s", want, text))
		}
	}
	return errors.Join(errs...)
}

// dev runs `muster dev VERB TARGET` on the shared cluster.
func dev(t *testing.T, verb, target string) {
	t.Helper()
	if _, err := cluster.Dev(contextOf(t), verb, target); err != nil {
		t.Fatal(err)
	}
}

// awaitHealthy waits until the shared cluster has recovered from a fault, so that the next test
// does not feel it.
func awaitHealthy(t *testing.T) {
	t.Helper()
	poll.NoError(t, func() error {
		members, err := harness.Run(contextOf(t), "", harness.Muster(), "member", "--kubeconfig", cluster.Kubeconfig())
		if err != nil || strings.Count(members, " healthy") != 3 {
			return errors.Join(err, fmt.Errorf("not all servers are healthy:\n%s", members))
		}
		nodes, err := cluster.Kubectl(contextOf(t), harness.OwnKubectl(), "", "get", "nodes", "-o",
			`jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}{.items[*].spec.taints}`)
		if err != nil || nodes != "True True" {
			return errors.Join(err, fmt.Errorf("not all nodes are ready: %s", nodes))
		}
		return nil
	})
}
