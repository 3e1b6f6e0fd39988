package deployment

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/rollout"
)

// settleTime is how long available pods keep running after a side was withdrawn from Services or returned to them.
// Proxies learn of the change in that time, and requests in flight end.
const settleTime = 5 * time.Second

// withdrawn reports whether the set's pods are withdrawn from Services, as the EndpointSlice controller decides it.
func (c *checked) withdrawn(rs *appsv1.ReplicaSet) bool {
	switchedAway := rs != c.latest && c.State.Weight() == 100
	return switchedAway || c.states[rs].Weight() == 0
}

// trial names the period in which proxies count requests. The revision tells apart two sets of the same name.
func (c *checked) trial() string {
	if c.State.Strategy == model.Rolling || c.State.Phase.Final() {
		return ""
	}
	return fmt.Sprintf("%s.%d.%d.%d", c.d.UID, model.NumberOf(c.latest), c.State.Attempt, c.State.Step)
}

// splitTraffic sets the new set's share of the traffic.
func (c *checked) splitTraffic() {
	s := c.State
	failedUndivided := s.Failed() && s.Traffic == nil
	switch {
	case s.Phase == model.Succeeded && s.Strategy == model.BlueGreen:
		c.setWeight(100)
	case s.Phase == model.Succeeded || s.Strategy == model.Rolling || failedUndivided:
		c.setTraffic(nil)
	case s.Phase == model.RolledBack:
		c.setWeight(0)
	case s.Strategy == model.Canary && c.frozen():
		c.setWeight(min(c.State.Weight(), share(size(c.latest), desired(c.d))))
	case c.frozen():
		c.setWeight(c.State.Weight())
	case s.Strategy == model.Canary:
		c.setWeight(c.canaryWeight())
	case s.Phase == model.Promoting && s.Weight() == 100:
		c.setWeight(100)
	case s.Phase == model.Promoting && c.hasPods() && current(c.latest):
		c.Event(corev1.EventTypeNormal, "RolloutSwitched", "Switched the traffic to replica set %s; %s keeps running for %v",
			c.latest.Name, s.Stable, c.Policy.SwitchBack)
		c.setWeight(100)
	default:
		c.setWeight(0)
	}
}

// canaryWeight is the step's weight, unless the available pods are too few for it.
func (c *checked) canaryWeight() int {
	available := reliablyAvailable(c.latest)
	if c.State.Phase == model.Promoting || c.limit() < 2 {
		return share(available, available+c.othersAvailable(c.latest))
	}
	weight := c.Policy.Steps[c.State.Step].Weight
	if c.hasPods() {
		return weight
	}
	return min(weight, share(available, desired(c.d)))
}

// share returns a percentage that withdraws neither side.
func share(part, whole int32) int {
	return int(min(max(100*int64(part)/int64(max(whole, 1)), 1), 99))
}

// setWeight sets the weight. It withdraws the new set only once the other sets have enough available pods. Until
// then, the new set keeps the share that they cannot take.
func (c *checked) setWeight(weight int) {
	was := c.State.Weight()
	if weight == 0 && was != 0 && reliablyAvailable(c.latest) > 0 {
		missing := c.minAvailable()
		for _, rs := range c.all() {
			if rs != c.latest && c.states[rs].Weight() != 0 && current(rs) {
				missing -= reliablyAvailable(rs)
			}
		}
		if missing > 0 {
			weight = share(missing, c.minAvailable())
			if was != model.Undivided {
				weight = min(weight, was)
			}
		}
	}
	traffic := &model.Traffic{Weight: weight, Trial: c.trial()}
	if c.Policy != nil && c.State.Phase != model.RolledBack && c.State.Phase != model.Succeeded {
		traffic.Preview = c.preview()
	}
	c.setTraffic(traffic)
}

// preview returns the policy's preview. Blue-green defaults to a header that no other client can guess, because previews
// show an unreleased version and count for its verdict. It uses the Deployment's UID, because a planned set has none.
func (c *checked) preview() model.Preview {
	if c.State.Strategy != model.BlueGreen || c.Policy.Preview != (model.Preview{}) {
		return c.Policy.Preview
	}
	sum := sha256.Sum256([]byte(string(c.d.UID) + "/" + c.latest.Name))
	return model.Preview{Header: fmt.Sprintf("Muster-Preview=%x", sum[:10])}
}

// setTraffic replaces the Traffic, and records when that withdraws a side or returns it.
func (c *checked) setTraffic(traffic *model.Traffic) {
	was := c.State.Weight()
	c.State.Traffic = traffic
	is := c.State.Weight()
	stableSideChanged := (was == 100) != (is == 100)
	newSideChanged := (was == 0) != (is == 0) && c.latest.Status.ReadyReplicas > 0
	if stableSideChanged || newSideChanged {
		c.State.Shifted = metav1.NewTime(c.now)
	}
}

// settled reports whether the last shift of the traffic has reached the proxies.
func (c *checked) settled() bool {
	var last time.Time
	for _, state := range c.states {
		if state.Shifted.After(last) {
			last = state.Shifted.Time
		}
	}
	return last.IsZero() || c.Passed(last.Add(settleTime))
}

// withdrawnSideDrained reports whether the side that a finished rollout withdrew has no pods left.
func (c *checked) withdrawnSideDrained(rs *appsv1.ReplicaSet, state *model.State) bool {
	if rs != c.latest || state.Phase == model.RolledBack {
		return drained(rs)
	}
	return state.Phase == model.Succeeded &&
		!slices.ContainsFunc(c.all(), func(other *appsv1.ReplicaSet) bool { return other != rs && !drained(other) })
}
