//go:build e2e

package cluster_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// picky fails at one index for good, by the exit code of its container.
const picky = `
apiVersion: batch/v1
kind: Job
metadata: {name: picky}
spec:
  completions: 3
  parallelism: 3
  completionMode: Indexed
  backoffLimitPerIndex: 1
  podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [42]}}]}
  template:
    spec:
      restartPolicy: Never
      containers:
      - {name: c, image: busybox, command: [sh, -c, '[ $JOB_COMPLETION_INDEX != 1 ] || exit 42']}
`

// TestJobsEnd runs the example's Job to its end, and one that cannot succeed.
func TestJobsEnd(t *testing.T) {
	t.Parallel()
	const namespace = "batch"
	kubectl(t, "create", "namespace", namespace)
	t.Cleanup(func() { deleteNamespace(t, namespace) })
	in := func(args ...string) string {
		t.Helper()
		return kubectl(t, append([]string{"-n", namespace}, args...)...)
	}
	in("apply", "-f", filepath.Join(harness.Root(), "deploy", "examples", "parts-job.yaml"))
	cluster.PipeToKubectl(t, picky, "-n", namespace, "apply", "-f", "-")
	in("wait", "--for=condition=Complete", "job/parts-job")
	in("wait", "--for=condition=Failed", "job/picky")

	logs := strings.Split(strings.TrimSpace(in("logs", "-l", "job-name=parts-job")), "\n")
	slices.Sort(logs)
	if want := []string{"part 0 is done on parts-job-0", "part 1 is done on parts-job-1", "part 2 is done on parts-job-2", "part 3 is done on parts-job-3"}; !slices.Equal(logs, want) {
		t.Errorf("the pods logged %q", logs)
	}
	const status = `jsonpath={.status.completedIndexes} {.status.failedIndexes} {.status.failed} {.status.conditions[*].reason}`
	if got := in("get", "job", "picky", "-o", status); got != "0,2 1 1 FailedIndexes FailedIndexes" {
		t.Errorf("the job that fails at index 1: %s", got)
	}
	in("delete", "job", "--all", "--cascade=foreground")
	if pods := in("get", "pods", "-o", "name"); pods != "" {
		t.Errorf("deleted jobs leave %s", pods)
	}
}
