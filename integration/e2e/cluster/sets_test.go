//go:build e2e

package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestSets has the examples' DaemonSet and StatefulSet rolled out, forth and back, and their
// pods replaced.
func TestSets(t *testing.T) {
	applyExamples(t, "sets")
	t.Run("DaemonSet", func(t *testing.T) { t.Parallel(); testDaemonSet(t, set{t, "daemonset/load-daemonset"}) })
	t.Run("StatefulSet", func(t *testing.T) { t.Parallel(); testStatefulSet(t, set{t, "statefulset/whoami-statefulset"}) })
}

// set is one of the examples, as kubectl names it.
type set struct {
	t    *testing.T
	name string
}

func (s set) kubectl(args ...string) string {
	s.t.Helper()
	return kubectl(s.t, append([]string{"-n", "sets"}, args...)...)
}

func (s set) rolledOut() {
	s.t.Helper()
	s.kubectl("rollout", "status", s.name)
}

// roll changes the set's template, and takes that back.
func (s set) roll(check func()) {
	s.t.Helper()
	s.rolledOut()
	check()
	s.kubectl("set", "env", s.name, "ROUND=2")
	s.rolledOut()
	check()
	s.kubectl("rollout", "undo", s.name)
	s.rolledOut()
}

// testDaemonSet expects a pod on each node.
func testDaemonSet(t *testing.T, s set) {
	onBoth := func() {
		t.Helper()
		poll.NoError(t, func() error {
			nodes := strings.Fields(s.kubectl("get", "pods", "-l", "app=load", "--field-selector=status.phase=Running", "-o", "jsonpath={.items[*].spec.nodeName}"))
			slices.Sort(nodes)
			if !slices.Equal(nodes, []string{"node1", "node2"}) {
				return fmt.Errorf("pods run on %v", nodes)
			}
			return nil
		})
	}
	s.roll(onBoth)
	for pod := range strings.FieldsSeq(s.kubectl("get", "pods", "-l", "app=load", "-o", "name")) {
		poll.NoError(t, func() error { return contains(s.kubectl("logs", pod), "/") })
	}
	s.kubectl("delete", "pod", "-l", "app=load")
	poll.NoError(t, func() error {
		if out := s.kubectl("get", s.name, "-o", "jsonpath={.status.numberAvailable} {.status.updatedNumberScheduled}"); out != "2 2" {
			return fmt.Errorf("available and updated: %s", out)
		}
		return nil
	})
	onBoth()
}

// testStatefulSet asks each pod by its own name for the page that it has in its volume.
func testStatefulSet(t *testing.T, s set) {
	pages := map[string]string{}
	answer := func() {
		t.Helper()
		for _, pod := range []string{"whoami-statefulset-0", "whoami-statefulset-1"} {
			poll.NoError(t, func() error {
				out, err := cluster.Kubectl(t.Context(), harness.OwnKubectl(), "", "-n", "sets", "exec", "deploy/asker", "--", "wget", "-qO-", "http://"+pod+".whoami-headless:8000")
				if err != nil || !strings.HasPrefix(out, "I'm "+pod+" since ") {
					return errors.Join(err, fmt.Errorf("%s answers %q", pod, out))
				}
				if before := pages[pod]; before != "" && out != before {
					t.Errorf("%s answers %q, and has lost %q", pod, out, before)
				}
				pages[pod] = out
				return nil
			})
		}
	}
	s.kubectl("create", "deployment", "asker", "--image=busybox", "--", "sh", "-c", "trap exit TERM; sleep 600 & wait")
	s.kubectl("rollout", "status", "deployment/asker")
	s.roll(answer)
	s.kubectl("delete", "pod", "whoami-statefulset-0")
	s.rolledOut()
	answer()
}
