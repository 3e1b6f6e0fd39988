package network

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// confirmations is how many consecutive probes must find a fault before it is reported.
	confirmations = 3
	// isolations is how many must find the pods cut off before they lose their endpoints.
	isolations = 5
)

// Health is what the probes have shown about the pod network.
type Health struct {
	// Known is false until the probes since the agent's start have confirmed or ruled out a fault.
	Known bool
	// Problem is the most serious confirmed fault.
	Problem nodefault.Fault
	// Unschedulable means that new pods should go to other nodes, although this node stays Ready.
	Unschedulable bool
	// NotReady is why the node must not be Ready.
	NotReady nodefault.Fault
}

// evidence summarizes the probes so far. A node that is not Ready loses its endpoints and its pods, so
// evidence prefers any other way of reporting a fault while a pod may still work.
type evidence struct {
	Health
	// idleAtStart is monitor.IdleAtStart. worked is true once a probe has passed.
	idleAtStart, worked bool
	// streaks counts the consecutive probes that found each fault, and isolated those that found the pods cut off.
	streaks  map[string]int
	isolated int
	// latched keeps the node from becoming Ready merely because a pod was bound to it.
	latched bool
}

// starting is the reason of an agent that has not set up its network. A node that is Ready keeps its status
// and its endpoints for 50 seconds with this reason.
const starting = "NetworkNotReady"

func newEvidence(idle bool) evidence {
	e := evidence{idleAtStart: idle}
	if idle {
		e.NotReady = nodefault.Fault{Reason: starting, Message: "the pod network has not been tested yet"}
	}
	return e
}

// after returns the evidence with one more probe. A probe that could not run has the zero result, and clears all
// faults. pods are this node's, and alternative is true if another node can run pods.
func (e evidence) after(result connectivity.Result, ran bool, pods []*corev1.Pod, alternative bool) evidence {
	next := evidence{idleAtStart: e.idleAtStart, streaks: map[string]int{}}
	var local nodefault.Fault
	found := func(key string, f nodefault.Fault) {
		next.streaks[key] = e.streaks[key] + 1
		if next.Problem.Reason == "" && next.streaks[key] >= confirmations {
			next.Problem = f
		}
	}
	for _, f := range result.Faults {
		if f.Uncertain {
			continue
		}
		found(f.Reason, f.Fault)
		if f.IsLocal() && local.Reason == "" {
			local = f.Fault
		}
	}
	for _, p := range result.Peers {
		if p.Failed() {
			found("peer/"+p.Node, nodefault.Fault{Reason: nodefault.PeerUnreachable, Message: fmt.Sprintf("pod traffic with node %s fails: %v", p.Node, p.Err)})
		}
	}
	if local.Reason == nodefault.ForwardingBlocked && isCutOff(result.Peers) {
		next.isolated = e.isolated + 1
	}
	next.worked = e.worked || (ran && !slices.ContainsFunc(result.Faults, connectivity.Fault.IsLocal))
	next.Known = e.Known || len(next.streaks) == 0 || next.Problem.Reason != ""

	isNew := e.idleAtStart && !e.worked
	podsAreUseless := next.isolated >= isolations && !slices.ContainsFunc(pods, worksWithoutNetwork)
	// If no probe has passed, the node may have served traffic in spite of the fault, as before an upgrade.
	harmless := e.worked && (podsAreUseless || !slices.ContainsFunc(pods, hasStarted))
	switch {
	case !next.Problem.IsLocal() && isNew && local.Reason != "":
		next.NotReady = nodefault.Fault{Reason: starting, Message: local.Message}
	case !next.Problem.IsLocal():
	case e.latched || isNew || harmless:
		next.latched, next.NotReady = true, next.Problem
	default:
		next.Unschedulable = alternative
	}
	return next
}

// isCutOff reports whether other nodes were tested, and none of them can reach this node's pods.
func isCutOff(peers []connectivity.Peer) bool {
	return len(peers) > 0 && !slices.ContainsFunc(peers, func(p connectivity.Peer) bool { return p.Incoming })
}

// worksWithoutNetwork reports whether a pod would lose service, work or data if its node were not Ready, even
// though the pod network is down.
func worksWithoutNetwork(p *corev1.Pod) bool {
	hasData := slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.ConfigMap == nil && v.Secret == nil && v.Projected == nil && v.DownwardAPI == nil && v.Image == nil
	})
	return hasStarted(p) && (p.Spec.HostNetwork || hasData || p.Spec.RestartPolicy != corev1.RestartPolicyAlways)
}

// hasStarted reports whether an agent has admitted a pod, which has not terminated.
func hasStarted(p *corev1.Pod) bool { return p.Status.StartTime != nil && !podstate.Terminal(p) }
