package agent

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAPeerActsOnlyForItsOwnHost(t *testing.T) {
	padding := strings.Repeat("-", 63) + "x"
	var nodes []*corev1.Node
	for i, name := range []string{"a", "a" + padding, "b" + padding, "b"} {
		nodes = append(nodes, &corev1.Node{Name: name, CreationTimestamp: metav1.Unix(int64(i+1), 0)})
	}
	for node, want := range map[string]string{"a": "a", "a" + padding: "", "b" + padding: "b", "b": "", "c": "c", "c" + padding: "", "": ""} {
		if got := hostOf(node, nodes); got != want {
			t.Errorf("node %q acts for %q, want %q", node, got, want)
		}
	}
}
