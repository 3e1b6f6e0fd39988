package localnode_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/localnode"
)

func node(name, boot, address string) *corev1.Node {
	n := &corev1.Node{}
	n.Name = name
	n.Status.NodeInfo.BootID = boot
	n.Status.Addresses = []corev1.NodeAddress{{Address: address}}
	return n
}

func TestFind(t *testing.T) {
	nodes := []*corev1.Node{node("a", "shared", "192.0.2.1"), node("b", "shared", "192.0.2.2"), node("c", "", "192.0.2.3")}
	for name, c := range map[string]struct{ boot, address, wanted, want string }{
		"the address decides":        {"shared", "192.0.2.2", "", "b"},
		"another node of the kernel": {"shared", "192.0.2.2", "a", ""},
		"the host of both":           {"shared", "192.0.2.9", "", ""},
		"the host, with a choice":    {"shared", "192.0.2.9", "a", "a"},
		"a clone":                    {"other", "192.0.2.1", "a", ""},
		"no boot ID":                 {"", "192.0.2.3", "c", ""},
	} {
		got, err := localnode.Machine{BootID: c.boot, Addresses: []string{c.address}}.Find(nodes, c.wanted)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
