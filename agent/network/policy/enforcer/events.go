package enforcer

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

const (
	// reportInterval is how often denied connections are reported, with at most maxEventsPerReport events.
	reportInterval     = 10 * time.Second
	maxEventsPerReport = 5
)

// reportDenials records pod events for recently denied connections. Each connection is reported again after
// networkpolicy.DenialInterval, for as long as the kernel remembers it.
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
	reported, budget := make(map[nftables.Refusal]time.Time, len(refused)), maxEventsPerReport
	for _, r := range refused {
		at := e.reported[r]
		if time.Since(at) >= networkpolicy.DenialInterval && budget > 0 { // The others wait for the next report.
			budget, at = budget-1, time.Now()
			e.record(r)
		}
		reported[r] = at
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
		denial := e.known.Denial(r.From, r.To, r.Protocol, why)
		e.cfg.Events.Event(pod.Pod, corev1.EventTypeWarning, networkpolicy.DenialReason, "%s", denial)
		return
	}
}
