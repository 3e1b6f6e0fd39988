package enforcer

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/policy/nftables"
)

const (
	// reportInterval is how often denied connections are reported, with at most maxEventsPerReport events.
	reportInterval     = 10 * time.Second
	maxEventsPerReport = 5
)

// reportDenials records pod events for recently denied connections. Each connection is reported once for as
// long as the kernel remembers it.
func (e *Enforcer) reportDenials() {
	if len(e.rules.Pods) == 0 || time.Since(e.reportedAt) < reportInterval/2 {
		return
	}
	e.reportedAt = time.Now()
	refused, err := e.cfg.Applier.Refused()
	if err != nil {
		e.cfg.Logger.Warn("reading denied connections failed; policies are enforced, but cause no events", "error", err)
		return
	}
	reported, budget := make(map[nftables.Refusal]bool, len(refused)), maxEventsPerReport
	for _, r := range refused {
		if !e.reported[r] {
			if budget == 0 {
				continue // until the next report
			}
			budget--
			e.record(r)
		}
		reported[r] = true
	}
	e.reported = reported
}

func (e *Enforcer) record(r nftables.Refusal) {
	at, why := e.rules.Refused(r.From, r.To.Addr(), r.Protocol, r.To.Port())
	if !at.IsValid() {
		return // The connection is allowed by now.
	}
	for _, pod := range e.known.Local {
		if !slices.Contains(pod.Addresses, at) {
			continue
		}
		e.cfg.Events.Event(pod.Pod, corev1.EventTypeWarning, "NetworkPolicy", "Denied %s from %s to %s, port %d: %s", r.Protocol, e.name(r.From), e.name(r.To.Addr()), r.To.Port(), why)
		return
	}
}

// name formats an address with its owner, if known.
func (e *Enforcer) name(a netip.Addr) string {
	if name := e.known.Name(a); name != "" {
		return a.String() + " (" + name + ")"
	}
	return a.String()
}
