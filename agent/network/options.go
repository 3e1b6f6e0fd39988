package network

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
)

// Options adapt a node's networking to its host. The zero value is the default.
type Options struct {
	// VXLANPort must be the same on all nodes; network.VXLANPort if 0.
	VXLANPort int
	// PodMTU is derived from the node's interface if 0.
	PodMTU int
	// NoForwardRules removes the rules that pass Docker's DROP policy.
	NoForwardRules bool
	// OverlayFlag is the node's own choice of an overlay, or empty.
	OverlayFlag string
	// Traffic returns what the servers have last said about pod traffic, and TrafficChanged is signalled after a change.
	// Both may be nil.
	Traffic        func() clusternetwork.Traffic
	TrafficChanged <-chan struct{}
}

// VXLANPortAnnotation is the VXLAN port of a node, if that is not the default.
const VXLANPortAnnotation = "muster.io/vxlan-port"

// The limits of PodMTU: the datagram that every IPv4 host accepts, and the largest IP packet.
const minMTU, maxMTU = 576, 65535

// Check returns an error that names the flag of an invalid option.
func (o Options) Check() error {
	port := o.VXLANPort
	isReserved := ports.Owner(corev1.ProtocolUDP, int32(port)) != ""
	switch {
	case o.PodMTU != 0 && (o.PodMTU < minMTU || o.PodMTU > maxMTU):
		return badflag.Errorf("pod-mtu", "--pod-mtu must be between %d and %d, not %d", minMTU, maxMTU, o.PodMTU)
	case port == 0 || port == podnetwork.VXLANPort:
	case port < 1024 || port > 65535:
		return badflag.Errorf("vxlan-port", "--vxlan-port must be between 1024 and 65535, not %d", port)
	case isReserved || (port >= ports.NodePortFirst && port <= ports.NodePortLast):
		return badflag.Errorf("vxlan-port", "--vxlan-port %d is one of Muster's other ports or a node port: choose another, such as 4789", port)
	}
	return nil
}

func vxlanPortOf(n *corev1.Node) string {
	return cmp.Or(n.Annotations[VXLANPortAnnotation], strconv.Itoa(podnetwork.VXLANPort))
}

// vxlanPortMismatch returns an error if two nodes need VXLAN to reach each other, but use different ports.
func vxlanPortMismatch(self, peer *corev1.Node) error {
	encrypted := overlayOf(self).Key != "" && overlayOf(peer).Key != ""
	if encrypted || vxlanPortOf(self) == vxlanPortOf(peer) {
		return nil
	}
	return fmt.Errorf("node %s uses UDP port %s for VXLAN, but %s uses %s: set the same vxlan-port on all nodes, and restart their agents",
		self.Name, vxlanPortOf(self), peer.Name, vxlanPortOf(peer))
}

// BlameVXLANPorts replaces the error of each failed peer that has another VXLAN port, which no firewall rule would fix.
func BlameVXLANPorts(peers []connectivity.Peer, nodes []*corev1.Node, self string) {
	byName := make(map[string]*corev1.Node, len(nodes))
	for _, n := range nodes {
		byName[n.Name] = n
	}
	for i, p := range peers {
		if p.Failed() && byName[self] != nil && byName[p.Node] != nil {
			peers[i].Err = cmp.Or(vxlanPortMismatch(byName[self], byName[p.Node]), p.Err)
		}
	}
}

// checkVXLANPorts keeps the node's port in its Node, and reports the nodes with another port, until ctx ends.
func (o *overlay) checkVXLANPorts(ctx context.Context) error {
	if err := o.cfg.Nodes.WaitSynced(ctx); err != nil {
		return nil
	}
	changed := make(chan struct{}, 1)
	defer o.cfg.Nodes.OnChange(func(old, now *corev1.Node) {
		if now != nil && (old == nil || vxlanPortOf(old) != vxlanPortOf(now)) {
			wait.Notify(changed)
		}
	})()
	for reported := ""; ; {
		var retry <-chan time.Time
		if self, ok := o.cfg.Nodes.Get("", o.cfg.NodeName); ok && vxlanPortOf(self) == o.vxlanPort() {
			reported = o.reportVXLANPorts(self, reported)
		} else if ok && o.publishVXLANPort(ctx) != nil {
			retry = time.After(publishTimeout)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry:
		}
	}
}

// vxlanPort returns the default for a node with direct routes, which has no port to disagree on.
func (o *overlay) vxlanPort() string {
	if o.cfg.Options.VXLANPort == 0 || o.cfg.Overlay == clusternetwork.OverlayRoutes {
		return strconv.Itoa(podnetwork.VXLANPort)
	}
	return strconv.Itoa(o.cfg.Options.VXLANPort)
}

func (o *overlay) publishVXLANPort(ctx context.Context) error {
	annotations := map[string]any{VXLANPortAnnotation: o.vxlanPort()}
	if o.vxlanPort() == strconv.Itoa(podnetwork.VXLANPort) {
		annotations[VXLANPortAnnotation] = nil
	}
	return o.annotate(ctx, annotations)
}

// reportVXLANPorts reports the first mismatch by name, unless that is the one that was reported last. It returns the mismatch.
func (o *overlay) reportVXLANPorts(self *corev1.Node, reported string) (first string) {
	for _, peer := range o.cfg.Nodes.List() {
		if err := vxlanPortMismatch(self, peer); err != nil && (first == "" || err.Error() < first) {
			first = err.Error()
		}
	}
	if first != "" && first != reported {
		o.cfg.Logger.Warn("nodes use different VXLAN ports, so their pods cannot reach each other", "error", first)
		o.cfg.Recorder.Event(self, corev1.EventTypeWarning, "VXLANPortMismatch", "Pods cannot reach each other: %s", first)
	}
	return first
}
