//go:build long

package observability_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestQueriesSpanServersAndSurviveANode(t *testing.T) {
	c, _ := harness.NewExampleCluster(t, 3, 2)
	for _, expression := range []string{
		`count(up{job="apiserver"}) == 3`, `sum(muster_raft_leader) == 1`, `scheduler_pending_pods`, `workqueue_depth{job="kube-controller-manager"}`,
		`count(kube_namespace_created{namespace="default"}) == 1`, `node_load1{node="node1"}`,
	} {
		awaitSamples(t, c.Kubeconfig(), expression)
	}
	c.MustDev(t, "kill", "node1")
	poll.NoError(t, func() error {
		samples, warnings, err := promQuery(t.Context(), c.Kubeconfig(), "node_load1")
		if err != nil || len(samples) == 0 || len(warnings) != 1 || !strings.Contains(warnings[0], "node node1") {
			return fmt.Errorf("got %v with the warnings %q and the error %w", samples, warnings, err)
		}
		return nil
	})
}
