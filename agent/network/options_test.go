package network

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/internal/model/nodelink"
)

func TestOptionsCheck(t *testing.T) {
	for options, want := range map[*Options]string{
		{}: "<nil>", {VXLANPort: 8472}: "<nil>", {VXLANPort: 4789, PodMTU: 1300}: "<nil>",
		{VXLANPort: 53}: "between", {VXLANPort: 70000}: "between", {VXLANPort: 7946}: "other ports", {VXLANPort: 6448}: "other ports",
		{VXLANPort: 30001}: "node port", {PodMTU: 500}: "--pod-mtu", {PodMTU: -1}: "--pod-mtu",
	} {
		if got := fmt.Sprint(options.Check()); !strings.Contains(got, want) {
			t.Errorf("%+v: %s, want %s", options, got, want)
		}
	}
}

func TestVXLANPortMismatch(t *testing.T) {
	with := func(name, port, key string) *corev1.Node {
		annotations := map[string]string{VXLANPortAnnotation: port, nodelink.KeyAnnotation: key}
		return &corev1.Node{Name: name, Annotations: annotations}
	}
	for want, pair := range map[string][2]*corev1.Node{
		"node a uses UDP port 8472 for VXLAN, but b uses 4789": {with("a", "", ""), with("b", "4789", "key")},
		"lost": {with("a", "", "key"), with("b", "4789", "key")},
		"los":  {with("a", "4789", ""), with("b", "4789", "")},
	} {
		peers := []connectivity.Peer{{Node: "b", Err: errors.New("lost")}, {Node: "deleted", Err: errors.New("lost")}}
		BlameVXLANPorts(peers, pair[:], "a")
		if got := peers[0].Err.Error(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
