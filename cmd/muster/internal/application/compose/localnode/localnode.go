// Package localnode finds the Node that is the client's own machine.
package localnode

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Machine identifies a running system. Unlike a hostname or a machine ID, a boot ID differs between clones.
type Machine struct {
	BootID    string
	Addresses []string
}

// This returns the client's machine. What cannot be read, such as the boot ID outside Linux, matches no node.
func This() Machine {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	m := Machine{BootID: strings.TrimSpace(string(id))}
	addresses, _ := net.InterfaceAddrs()
	for _, address := range addresses {
		ip, _, _ := strings.Cut(address.String(), "/")
		m.Addresses = append(m.Addresses, ip)
	}
	return m
}

// Runs reports whether a node uses the machine's running kernel.
func (m Machine) Runs(node *corev1.Node) bool {
	return m.BootID != "" && node.Status.NodeInfo.BootID == m.BootID
}

// Find returns the name of the machine's node, which must be wanted unless that is "". Nodes in containers or namespaces
// share a kernel, so an address decides among them.
func (m Machine) Find(nodes []*corev1.Node, wanted string) (string, error) {
	var candidates, addressed []string
	for _, node := range nodes {
		if !m.Runs(node) {
			continue
		}
		candidates = append(candidates, node.Name)
		if slices.ContainsFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool { return slices.Contains(m.Addresses, a.Address) }) {
			addressed = append(addressed, node.Name)
		}
	}
	if len(addressed) > 0 {
		candidates = addressed
	}
	switch {
	case len(candidates) == 0:
		return "", errors.New("this machine is not a node of the cluster: run the command on a node whose agent is running")
	case slices.Contains(candidates, wanted):
		return wanted, nil
	case wanted != "":
		return "", fmt.Errorf("this machine is not the project's node %s: run the command there, or use --node %s", wanted, candidates[0])
	case len(addressed) == 1:
		return addressed[0], nil
	}
	return "", fmt.Errorf("this machine shares its kernel with %s: use --node to name a node that also shares its files",
		strings.Join(candidates, ", "))
}
