package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/disk"
	"github.com/musterhq/muster/agent/volume/replica/fence"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk/informer"
)

// replicas is the node's part in standbys and moves of local volumes.
type replicas struct {
	*replica.Node
	fence *fence.Fence
	peers *replica.Peers
}

func (a *Agent) newReplicas() replicas {
	local := localVolumes(a.cfg.DataDir)
	failure := func() error { return a.disks.Err(holdsVolumes) }
	copies := disk.Disk{Local: local, Snapshots: a.snapshots, Space: a.snapshots.Space(), Failure: failure}
	r := replicas{fence: fence.New(a.cfg.Runtime.Pod), peers: &replica.Peers{KeyPair: a.cfg.KeyPair, Dialer: a.dialer.Dial, Find: a.findAgent}}
	r.Node = replica.New(replica.Config{
		Host: access.HostLabel(a.cfg.NodeName), Node: a.localNode.current, Pods: a.pods.List, Peer: r.peers.Client, API: replica.NewAPI(a.client),
		Mounts: volumeMounts{a}, Store: copies, Disk: copies, Fence: r.fence, Logger: a.cfg.Logger.With("component", "replica"),
		DiskFailure: failure,
		Volumes: func() []*corev1.PersistentVolume {
			if own := a.ownVolumes.Load(); own != nil {
				return own.List()
			}
			return nil
		},
		Caller: func(ctx context.Context) string {
			user, _ := access.UserFrom(ctx)
			return hostOf(user.NodeName(), a.nodes.List())
		},
		Describe: func(handle string) map[string]string { return persistent.Describe(local, handle) },
		Warn: func(pv *corev1.PersistentVolume, reason, format string, args ...any) {
			ref := pv.Spec.ClaimRef
			claim := &corev1.PersistentVolumeClaim{Namespace: ref.Namespace, Name: ref.Name, UID: ref.UID}
			a.recorder.Event(claim, corev1.EventTypeWarning, reason, format, args...)
		},
	})
	return r
}

// runReplicas must be called once a.ownVolumes is set.
func (a *Agent) runReplicas(ctx context.Context, own *informer.Informer[*corev1.PersistentVolume]) (err error) {
	defer func() { err = errors.Join(err, a.replicas.peers.Close()) }()
	// Without the pods, a group could be sent in parts.
	if err := errors.Join(a.pods.WaitSynced(ctx), a.nodes.WaitSynced(ctx)); err != nil {
		return err
	}
	defer own.OnChange(func(_, _ *corev1.PersistentVolume) { a.replicas.Changed() })()
	defer a.pods.OnChange(func(old, now *corev1.Pod) {
		if old == nil || now == nil {
			a.replicas.Changed()
		}
	})()
	return a.replicas.Run(ctx)
}

// hostOf returns the host that a node may act for, or "".
func hostOf(node string, nodes []*corev1.Node) string {
	host, owner := access.HostLabel(node), ""
	if n := access.HostOwner(host, nodes); n != nil {
		owner = n.Name
	}
	if !access.ActsAsHost(node, owner) {
		return ""
	}
	return host
}

// findAgent returns the name and the agent's address of the node with a hostname label.
func (a *Agent) findAgent(host string) (node, address string, err error) {
	n := access.HostOwner(host, a.nodes.List())
	if n == nil || nodelink.AgentAddress(n) == "" {
		return "", "", fmt.Errorf("node %s is not registered", host)
	}
	var self nodelink.Link
	if own, ok := a.nodes.Get("", a.cfg.NodeName); ok {
		self = nodelink.Of(own)
	}
	return n.Name, agentAddressFrom(self, n), nil
}

// volumeMounts implements replica.Mounts, which is needed before the agent has loaded its mounts.
type volumeMounts struct{ agent *Agent }

func (m volumeMounts) Locked(ctx context.Context, handle string, do func(pods []string) error) error {
	if m.agent.ownVolumes.Load() == nil {
		return status.Error(codes.Unavailable, "the agent is still starting")
	}
	return m.agent.volumes.Load().Locked(ctx, handle, do)
}

func (m volumeMounts) Users(handle string) []string {
	if volumes := m.agent.volumes.Load(); volumes != nil {
		return volumes.Users(handle)
	}
	return nil
}

// fencedNetwork fences a pod's new network namespace before it is connected.
type fencedNetwork struct {
	pod.Network
	replicas replicas
}

// Attach implements pod.Network.
func (n fencedNetwork) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	n.replicas.fence.Forget(podUID)
	if err := n.replicas.SandboxCreated(ctx, podUID); err != nil {
		return nil, err
	}
	return n.Network.Attach(ctx, podUID, netnsPath, sysctls)
}
