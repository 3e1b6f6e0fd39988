package advice_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
)

func TestAFullDiskIsNotBlamedOnThePod(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}}
	taint := finding.Args{Fault: finding.UntoleratedTaint, Key: corev1.TaintNodeDiskPressure, Nodes: 1}
	for _, c := range []advice.Cause{
		advice.OfRejections(pod, []finding.Finding{{Args: taint}}),
		advice.OfConfig(pod, "db", finding.Args{Detail: "mkdir /var/lib/containerd/new: no space left on device"}),
	} {
		if !strings.HasPrefix(c.Next, "Free disk space on ") {
			t.Errorf("%s Next: %s", c.Explanation, c.Next)
		}
	}
}
