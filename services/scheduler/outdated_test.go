package scheduler_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodefeatures"
)

func TestOutdatedNodeGetsNoPodsUntilItsUpgrade(t *testing.T) {
	inBubble(t, func(f *fixture) {
		old := node("a", "1")
		old.Status.NodeInfo.KubeletVersion = "v1.37.0+muster"
		old.Status.DeclaredFeatures = []string{"MusterLevel5"}
		create(f, old)
		f.start("s")
		create(f, pod("p", "1"))
		f.wantPending("p", "needs an upgrade")
		updateStatus(f, "", "a", func(n *corev1.Node) { n.Status.DeclaredFeatures = nodefeatures.Declared() })
		f.wantNode("p", "a")
	})
}
