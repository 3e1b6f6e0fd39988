package cache

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/scheduler/core"
)

// A pod that the placer panics on waits, and the scheduler goes on.
func TestPanicIsTheResultOfItsPod(t *testing.T) {
	c := New(nil)
	c.SetNode(&corev1.Node{Name: "n"})
	pods := []*core.Pod{core.NewPod(&corev1.Pod{Namespace: "default", Name: "p", UID: "p"})}
	placer := c.placer
	c.placer = nil
	if got := c.Place(pods)[0]; got.Node != nil || !strings.Contains(got.Message(), "panic while placing pod default/p") {
		t.Errorf("placed on %v: %s", got.Node, got.Message())
	}
	c.placer = placer
	if got := c.Place(pods)[0]; strings.Contains(got.Message(), "panic") {
		t.Errorf("afterwards: %s", got.Message())
	}
}
