package node

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func inZone(zone string, status corev1.ConditionStatus) *corev1.Node {
	n := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}}}
	if zone != "" {
		n.Labels = map[string]string{corev1.LabelTopologyZone: zone}
	}
	return n
}

// Pods stay while so many nodes are lost that it is rather the network, and leave a zone
// that is lost as a whole.
func TestPodsStayWhenManyNodesAreLost(t *testing.T) {
	for _, tc := range []struct {
		nodes, lost int // in zone a
		others      int // in zone b, which are well
		stay        bool
	}{
		{1, 1, 0, true}, {2, 1, 0, false}, {2, 2, 0, true}, {3, 2, 0, false}, {4, 2, 0, false}, {5, 3, 0, true},
		{10, 4, 0, false}, {10, 5, 0, false}, {10, 6, 0, true}, {20, 11, 0, true}, {100, 54, 0, false}, {100, 55, 0, true},
		{6, 6, 4, false}, {5, 3, 10, true}, {5, 2, 10, false},
	} {
		var l zoneHealth
		for i := range tc.nodes {
			status := corev1.ConditionTrue
			if i < tc.lost {
				status = corev1.ConditionUnknown
			}
			l.onChange(nil, inZone("a", status))
		}
		for range tc.others {
			l.onChange(nil, inZone("b", corev1.ConditionTrue))
		}
		if got := l.hold(inZone("a", corev1.ConditionUnknown), time.Now().Add(returnGrace)) > 0; got != tc.stay {
			t.Errorf("%d of %d lost, %d elsewhere: pods stay %v", tc.lost, tc.nodes, tc.others, got)
		}
	}
}

// Nodes that come back one after another, as after the restart of a switch, all have the
// time to.
func TestLastNodesHaveTimeToComeBack(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		var l zoneHealth
		lost, well := inZone("", corev1.ConditionUnknown), inZone("", corev1.ConditionTrue)
		for range 4 {
			l.onChange(nil, lost)
		}
		l.onChange(nil, well)
		time.Sleep(time.Minute)
		if l.hold(lost, time.Now()) == 0 {
			t.Error("pods leave while four of five nodes are lost")
		}
		l.onChange(lost, well)
		l.onChange(lost, well)
		if got := l.hold(lost, time.Now()); got != returnGrace {
			t.Errorf("the others have %v to come back", got)
		}
		time.Sleep(returnGrace)
		if got := l.hold(lost, time.Now()); got != 0 {
			t.Errorf("pods stay for %v more", got)
		}
		// One that is deleted is lost no more.
		l.onChange(lost, nil)
		l.onChange(lost, nil)
		if l.all() || l.zone(lost).nodes != 3 || l.zone(lost).lost != 0 {
			t.Errorf("%+v", l.zone(lost))
		}
	})
}

// Nodes that are labelled as coming and going hold no pods where they are, by their absence.
func TestExcludeDisruptionLabel(t *testing.T) {
	laptop := inZone("", corev1.ConditionUnknown)
	laptop.Labels = map[string]string{"node.kubernetes.io/exclude-disruption": ""}
	var l zoneHealth
	for range 6 {
		l.onChange(nil, laptop)
	}
	l.onChange(nil, inZone("", corev1.ConditionTrue))
	if lost := inZone("", corev1.ConditionUnknown); l.hold(lost, time.Now()) > 0 {
		t.Error("pods stay for the loss of nodes that do not count")
	}
	plain := inZone("", corev1.ConditionUnknown)
	for range 6 {
		l.onChange(laptop, plain)
	}
	if l.hold(plain, time.Now()) == 0 {
		t.Error("pods leave although six of seven nodes that count are lost")
	}
}
