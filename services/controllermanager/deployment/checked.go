package deployment

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// checked is the working state of Decide for a Deployment that has a rollout policy, or ReplicaSets with the state
// of a checked rollout. See DESIGN.md.
type checked struct {
	*rollout
	// policy is nil if the annotation was removed or is invalid.
	policy *model.Policy
	states map[*appsv1.ReplicaSet]*model.State
	// latest has the highest revision. It differs from newSet only if the template changed during a pause.
	latest *appsv1.ReplicaSet
	// state is the state of latest, and stable is the set that it names. Both are nil without a checked rollout.
	state  *model.State
	stable *appsv1.ReplicaSet
	// held is why a set was kept larger than its target, or empty.
	held string
}

// newChecked returns nil if the Deployment has nothing to do with checked rollouts.
func newChecked(r *rollout) *checked {
	policy, errs := model.Parse(kind.Kind, r.d.Annotations)
	if len(errs) > 0 && r.d.Status.ObservedGeneration < r.d.Generation {
		r.event(corev1.EventTypeWarning, "InvalidRolloutAnnotation", "Rollouts are not checked: %v", errs.ToAggregate())
	}
	if policy == nil && !stalled(r.d) && !slices.ContainsFunc(r.all(), hasState) {
		return nil
	}
	if policy != nil && !rolling(r.d) {
		policy.Strategy = model.Rolling // Recreate never runs two revisions, so there is no traffic to divide.
	}
	c := &checked{rollout: r, policy: policy, states: map[*appsv1.ReplicaSet]*model.State{}}
	for _, rs := range r.all() {
		if state := model.StateOf(rs); state != nil {
			c.states[rs] = state
		}
	}
	if c.latest = r.newSet; len(r.old) > 0 && (r.newSet == nil || revision(r.newSet) <= maxRevision(r.old)) {
		c.latest = slices.MaxFunc(r.old, func(a, b *appsv1.ReplicaSet) int { return cmp.Compare(revision(a), revision(b)) })
	}
	c.state = c.states[c.latest]
	return c
}

func hasState(rs *appsv1.ReplicaSet) bool { return rs.Annotations[model.StateAnnotation] != "" }

// step reports false if it leaves the sizes and the status to the ordinary rollout.
func (c *checked) step() (handled bool, err error) {
	defer c.save()
	switch {
	case c.latest == c.newSet:
		c.keepRevision()
	case c.d.Spec.Paused:
		c.postponed = true
	default:
		if err := c.changeTemplate(); err != nil {
			return false, err
		}
	}
	c.forget()
	c.clearConditions()
	switch {
	case c.state != nil && c.state.Phase != model.Succeeded:
		c.stable = c.named(c.state.Stable)
		c.run()
	case slices.ContainsFunc(c.all(), c.withdrawn):
		// An ordinary rollout would count the withdrawn pods as available.
		c.move(desired(c.d)+maxSurge(c.d), target{c.latest, desired(c.d)})
		c.report()
	case c.plan.Create != nil:
		c.report() // The ordinary rollout scales the new set once it exists.
	case !c.d.Spec.Paused && c.holdOfOthers() != "":
		// An ordinary rollout, such as a return to the stable set, would replace the pods.
		c.move(desired(c.d)+maxSurge(c.d), target{c.latest, desired(c.d)})
		c.event(corev1.EventTypeWarning, verdict.ReasonHeld, "%s", verdict.Hold(c.holdOfOthers()))
		c.report()
	default:
		return false, nil
	}
	return true, nil
}

// changeTemplate ends the rollout of the previous template, and begins the next. Without a stable set other than
// the new set, or without pods to check, the next rollout is an ordinary one.
func (c *checked) changeTemplate() error {
	stable := c.findStable()
	c.supersede(stable)
	if state := c.states[stable]; state != nil {
		state.Traffic = nil
	}
	c.restartDeadline()
	if c.newSet == nil {
		if err := c.createNew(func(*appsv1.ReplicaSet) int32 { return 0 }); err != nil {
			return err
		}
	} else {
		c.keepRevision()
	}
	c.latest, c.state = c.newSet, c.states[c.newSet]
	if c.policy != nil && stable != nil && stable != c.newSet && desired(c.d) > 0 {
		c.begin(stable.Name)
	} else {
		c.dropState()
	}
	return nil
}

// findStable returns the set that the next rollout can roll back to, or nil.
func (c *checked) findStable() *appsv1.ReplicaSet {
	if c.state != nil {
		if c.state.Phase == model.Succeeded {
			return c.latest
		}
		if stable := c.named(c.state.Stable); stable != nil {
			return stable
		}
	}
	for _, state := range c.states {
		if state.Phase == model.RolledBack && state.Stable == c.latest.Name {
			return c.latest // The template had returned to the stable set.
		}
	}
	last := condition(c.d.Status, appsv1.DeploymentProgressing)
	if running := active(c.all()); len(running) == 1 && last != nil && last.Reason == reasonAvailable {
		return running[0]
	}
	best := slices.MaxFunc(byAge(c.all()), func(a, b *appsv1.ReplicaSet) int {
		return cmp.Compare(reliablyAvailable(a), reliablyAvailable(b))
	})
	if reliablyAvailable(best) == 0 {
		return nil
	}
	return best
}

// supersede hands the traffic back to the stable set. Only the latest set's weight divides the traffic, so every
// set that must stay withdrawn gets a weight of 0.
func (c *checked) supersede(stable *appsv1.ReplicaSet) {
	switch {
	case c.state == nil:
		return
	case c.state.Phase == model.Succeeded:
		for _, rs := range c.all() {
			if c.withdrawn(rs) && !drained(rs) {
				c.states[rs] = cmp.Or(c.states[rs], &model.State{Strategy: c.state.Strategy, Phase: model.Succeeded})
				c.states[rs].Traffic, c.states[rs].Shifted = &model.Traffic{}, c.state.Shifted
			}
		}
		c.state.Traffic = nil
		return
	case !c.state.Phase.Final():
		c.state.Message = "A newer template replaced this revision before its verdict."
		c.event(corev1.EventTypeNormal, "RolloutSuperseded", "The template changed before the verdict on replica set %s", c.latest.Name)
	}
	if c.state.Phase != model.RolledBack {
		c.enter(model.RolledBack)
	}
	if c.state.Traffic != nil {
		if c.steer(0); stable == nil || c.state.Traffic.Weight > 0 {
			c.shift(nil) // Its pods are needed until others replace them.
		}
	}
}

// begin starts the next attempt of the latest set.
func (c *checked) begin(stable string) {
	previous := cmp.Or(c.state, &model.State{})
	attempt := previous.Attempt
	// The Deployment may still have a request for an attempt whose ReplicaSet or state is gone.
	if rest, ok := strings.CutPrefix(model.RequestOf(c.d).Position, c.latest.Name+"/"); ok {
		text, _, _ := strings.Cut(rest, "/")
		if n, err := strconv.ParseInt(text, 10, 32); err == nil {
			attempt = max(attempt, int(n))
		}
	}
	c.state = &model.State{
		Strategy: c.policy.Strategy, Stable: stable, Attempt: attempt + 1, Steps: len(c.policy.Steps),
		Started: metav1.NewTime(c.now), Traffic: previous.Traffic, Shifted: previous.Shifted,
	}
	c.states[c.latest] = c.state
	c.enter(model.Starting)
	c.restartDeadline()
	c.event(corev1.EventTypeNormal, "RolloutStarted", "Started attempt %d of the %s rollout of replica set %s; the stable replica set is %s",
		c.state.Attempt, c.state.Strategy, c.latest.Name, stable)
}

// forget removes the state that no longer has a purpose.
func (c *checked) forget() {
	if c.state != nil && c.state.Phase != model.Succeeded {
		switch {
		case c.policy == nil:
			c.abandon("the Deployment has no valid " + model.StrategyAnnotation + " annotation")
		case c.named(c.state.Stable) == nil:
			c.abandon("the stable replica set " + c.state.Stable + " no longer exists")
		}
	}
	for rs, state := range c.states {
		if state.Traffic != nil && state.Phase.Final() && c.losersDrained(rs, state) {
			state.Traffic = nil
		}
		if c.policy == nil && state.Traffic == nil && rs != c.latest {
			delete(c.states, rs)
		}
	}
	if c.policy == nil && c.state != nil && c.state.Phase == model.Succeeded && c.state.Traffic == nil {
		c.dropState()
	}
}

func (c *checked) abandon(cause string) {
	c.event(corev1.EventTypeWarning, "RolloutUnchecked", "Rolling out replica set %s without checks, because %s", c.latest.Name, cause)
	c.dropState()
	c.restartDeadline()
}

func (c *checked) dropState() {
	delete(c.states, c.latest)
	c.state = nil
}

// save writes the states to their sets.
func (c *checked) save() {
	for _, rs := range c.all() {
		if state := c.states[rs]; state != nil {
			metav1.SetMetaDataAnnotation(&rs.ObjectMeta, model.StateAnnotation, c.throttle(model.StateOf(rs), state).String())
		} else {
			delete(rs.Annotations, model.StateAnnotation)
		}
	}
}

func (r *rollout) named(name string) *appsv1.ReplicaSet {
	for _, rs := range r.all() {
		if rs.Name == name && rs.DeletionTimestamp == nil {
			return rs
		}
	}
	return nil
}
