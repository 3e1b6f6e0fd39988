package diagnosis

import (
	"maps"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
)

// unstableVictims returns Report.Unstable. It includes the workloads whose outages are too short to be a problem.
func (s *scan) unstableVictims() map[Victim]time.Duration {
	calms := maps.Clone(s.calm)
	for _, w := range selected(s, s.history.Downtime, func(d uptime.Downtime) bool { return d.Flapping }) {
		calms[w] = max(calms[w], s.history.Downtime[uptimeKey(w)].Calm)
	}
	unstable := map[Victim]time.Duration{}
	for w, calm := range calms {
		failed, changed := s.pastOf(w.victim())
		if !changed.After(failed) {
			unstable[w.victim()] = calm
		}
	}
	return unstable
}

// pastOf is Report.Past. The pods have their last restarts, which a server without a history therefore knows too.
func (s *scan) pastOf(v Victim) (failed, changed time.Time) {
	w := v.ref()
	obj := lookUp(s, w)
	selector := podSelectorOf(obj)
	if obj == nil || (selector != nil && rollout.ProgressOf(obj).Desired == 0) {
		return time.Time{}, s.now
	}
	matchLabels := obj.GetLabels()
	if selector != nil {
		matchLabels = selector.MatchLabels
	}
	failed = s.history.Downtime[uptimeKey(w)].Last
	var oldest time.Time
	for m := range s.space(w.namespace).pods.matching(matchLabels) {
		pod := m.Summary()
		oldest = earliest(oldest, time.Unix(pod.Created, 0))
		if pod.Restarted > 0 && (selector != nil || pod.Name == w.name) {
			failed = instant.Latest(failed, time.Unix(pod.Restarted, 0))
		}
	}
	if selector == nil {
		return failed, modified(obj)
	}
	return failed, redeployed(obj, oldest)
}
