package cluster

import (
	"context"
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/version"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// encryptedKey exists from when all nodes use WireGuard until the cluster's overlay changes. It is stored, and not
// derived from the Nodes, so that a node without a key cannot end that state.
var encryptedKey = state.Key{Resource: networkingTable, Name: "encrypted"}

// NetworkSettings are the cluster's settings for pod traffic. The methods do not block.
type NetworkSettings interface {
	// Loaded is closed once the other methods return current values.
	Loaded() <-chan struct{}
	// Overlay is settings.Stored.ChooseOverlay.
	Overlay(encrypted bool) (overlay string, isSet bool)
	TrustedNetworks() []netip.Prefix
}

// traffic returns what nodes must know about pod traffic. It returns false while this server's state may be outdated.
func (s *Service) traffic(view state.View) (traffic clusternetwork.Traffic, isKnown bool) {
	if s.config.NetworkSettings == nil {
		return traffic, false
	}
	settings := s.config.NetworkSettings()
	select {
	case <-settings.Loaded():
	default:
		return traffic, false
	}
	traffic.Trusted = settings.TrustedNetworks()
	if view.Level() >= level.NetworkSettings {
		_, wasEncrypted := view.Get(encryptedKey)
		traffic.Overlay, traffic.Overrides = settings.Overlay(wasEncrypted)
		traffic.Encrypted = wasEncrypted && traffic.Overlay == clusternetwork.OverlayWireGuard
	}
	return traffic, true
}

// trafficMessage returns nil if the traffic is not known.
func (s *Service) trafficMessage() *clusterv1.PodTraffic {
	traffic, isKnown := s.traffic(s.config.Replica.Store().View())
	if !isKnown {
		return nil
	}
	return traffic.Message()
}

// trafficForJoin is trafficMessage for a new member, which has no earlier value to keep.
func (s *Service) trafficForJoin(ctx context.Context) *clusterv1.PodTraffic {
	if s.config.NetworkSettings != nil {
		wait.For(ctx, s.config.NetworkSettings().Loaded(), wait.Forever)
	}
	s.recordEncryption(ctx) // The first node may have started seconds ago.
	return s.trafficMessage()
}

// recordEncryption creates or deletes encryptedKey when that is due.
func (s *Service) recordEncryption(ctx context.Context) {
	view := s.config.Replica.Store().View()
	traffic, _ := s.traffic(view)
	_, isRecorded := view.Get(encryptedKey)
	operation := &storev1.Operation{Key: &storev1.Key{Resource: encryptedKey.Resource, Name: encryptedKey.Name}}
	switch {
	case traffic.Overlay == "" || traffic.Encrypted:
		return
	case isRecorded:
		operation.Action = storev1.Action_ACTION_DELETE
	case traffic.Overlay == clusternetwork.OverlayWireGuard && s.allNodesEncrypt(view):
		operation.Action, operation.Value = storev1.Action_ACTION_PUT, []byte("true")
	default:
		return
	}
	if _, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{operation}}); err != nil {
		s.logger.Warn("recording whether the pod network is encrypted failed", "server", s.config.Name, "error", err)
	}
}

// allNodesEncrypt reports whether the cluster has nodes, and each of them reaches all others through WireGuard.
func (s *Service) allNodesEncrypt(view state.View) bool {
	mark := view.Mark("nodes", "")
	if last := s.plainNodes.Load(); last != nil && *last == mark {
		return false
	}
	found := false
	for entry := range view.List("nodes", "") {
		var node corev1.Node
		if node.Unmarshal(entry.Value()) != nil || !version.IsMuster(node.Status.NodeInfo.KubeletVersion) {
			continue
		}
		found = nodelink.Of(&node).Key != "" && node.Annotations[nodelink.SwitchingAnnotation] == ""
		if !found {
			break
		}
	}
	if !found {
		s.plainNodes.Store(&mark)
	}
	return found
}
