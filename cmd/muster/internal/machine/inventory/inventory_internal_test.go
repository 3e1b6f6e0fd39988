package inventory

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func node(name string, ready corev1.ConditionStatus, pressure corev1.NodeConditionType) *corev1.Node {
	n := &corev1.Node{}
	n.Name = name
	n.Spec.Unschedulable = pressure == corev1.NodeDiskPressure
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}, {Type: pressure, Status: corev1.ConditionTrue}}
	return n
}

var remembering = kubeconfig.Access{Entry: &kubeconfig.Entry{
	Members: map[string][]string{"a": {"10.0.0.1:6442"}, "former": {"10.0.0.9:6442"}},
	Logins:  map[string]kubeconfig.Login{"a": {Destination: "pi@first"}, "c": {Destination: "third"}}}}

func TestCombine(t *testing.T) {
	members := []*clusterv1.Member{
		{Id: "a", RaftAddress: "10.0.0.1:6444", Leader: true, State: clusterv1.MemberState_MEMBER_STATE_HEALTHY},
		{Id: "b", RaftAddress: "10.0.0.2:6444", Voter: true, State: clusterv1.MemberState_MEMBER_STATE_UNREACHABLE},
	}
	nodes := []*corev1.Node{node("b", corev1.ConditionUnknown, corev1.NodeMemoryPressure), node("d", corev1.ConditionFalse, corev1.NodeDiskPressure)}
	for name, test := range map[string]struct {
		machines []Machine
		want     []string
	}{
		"with quorum": {combine(remembering, members, nodes, true),
			[]string{"a/server/leader/ready/pi@first", "b/both/voter/unreachable/pi@10.0.0.2", "d/node//not-ready,disk-pressure,cordoned/"}},
		"without nodes": {combine(remembering, members, nil, false),
			[]string{"a//leader/ready/pi@first", "b//voter/unreachable/pi@10.0.0.2", "c///unknown/third"}},
		"without servers": {Remembered(remembering),
			[]string{"a///unknown/pi@first", "c///unknown/third", "former///unknown/pi@10.0.0.9"}},
		"selected": {Select(Remembered(remembering), []string{"c", "pi@first", "10.0.0.1", "root@other"}),
			[]string{"c///unknown/third", "a///unknown/pi@first", "a///unknown/pi@first", "root@other////root@other"}},
	} {
		var got []string
		for _, m := range test.machines {
			got = append(got, fmt.Sprintf("%s/%s/%s/%s/%s", m.Name, m.Role, m.RaftRole, m.State, m.Login.Destination))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
