//go:build e2e

package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
)

// Log collectors find a pod's log by the names that kubelet gives it.
func TestLogsLieWhereCollectorsLook(t *testing.T) {
	t.Parallel()
	kubectl(t, "create", "namespace", "collect")
	t.Cleanup(func() { deleteNamespace(t, "collect") })
	pod := `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"talker","namespace":"collect"},"spec":{
		"nodeName":"node2","restartPolicy":"Never","containers":[{"name":"main","image":"busybox","command":["echo","collect me"]}]}}`
	if _, err := apply(t, pod); err != nil {
		t.Fatal(err)
	}
	kubectl(t, "-n", "collect", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/talker")
	dir := "/var/log/pods/collect_talker_" + kubectl(t, "-n", "collect", "get", "pod", "talker", "-o", "jsonpath={.metadata.uid}")
	on := func(command string) string {
		t.Helper()
		return cluster.MustExec(t, "node2", "sh", "-c", command)
	}
	if out := on("cat " + dir + "/main/0.log /var/log/containers/talker_collect_main-*.log"); strings.Count(out, " stdout F collect me\n") != 2 {
		t.Errorf("the log and its link say %q", out)
	}
	kubectl(t, "-n", "collect", "delete", "pod", "talker")
	poll.NoError(t, func() error {
		if out := on("ls -d " + dir + " /var/log/containers/talker_collect_* 2>/dev/null; true"); out != "" {
			return fmt.Errorf("the pod is gone, and there is still %s", out)
		}
		return nil
	})
}
