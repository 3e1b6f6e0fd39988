package deployment

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
)

// checked is the working state of Decide for a Deployment that has a rollout policy, or ReplicaSets with the state
// of a checked rollout. See DESIGN.md.
type checked struct {
	*rollout
	// The machine's Policy is nil if the annotation was removed or is invalid. Its State is that of latest, or nil.
	phases.Machine
	states map[*appsv1.ReplicaSet]*model.State
	// latest has the highest revision. It differs from newSet only if the template changed during a pause.
	latest *appsv1.ReplicaSet
	// stable is the set that State names. It is nil without a checked rollout.
	stable *appsv1.ReplicaSet
	// held is why a set was kept larger than its target, or empty.
	held string
}

// newChecked returns nil if the Deployment has nothing to do with checked rollouts.
func newChecked(r *rollout) *checked {
	policy, errs := model.Parse(kind.Kind, r.d.Annotations)
	if len(errs) > 0 && r.d.Status.ObservedGeneration < r.d.Generation {
		r.plan.Event(corev1.EventTypeWarning, "InvalidRolloutAnnotation", "Rollouts are not checked: %v", errs.ToAggregate())
	}
	if policy == nil && !stalled(r.d) && !slices.ContainsFunc(r.all(), hasState) {
		return nil
	}
	c := &checked{rollout: r, states: map[*appsv1.ReplicaSet]*model.State{}}
	c.Machine = phases.Machine{
		Policy:  policy,
		Request: model.RequestOf(r.d),
		Now:     r.now,
		Elected: r.observed.Elected,
		Paused:  r.d.Spec.Paused,
		Output:  &r.plan.Output,
	}
	for _, rs := range r.all() {
		if state := model.StateOf(rs); state != nil {
			c.states[rs] = state
		}
	}
	c.latest = r.newSet
	templateChanged := r.newSet == nil || model.NumberOf(r.newSet) < nextRevision(r.old)
	if templateChanged && len(r.old) > 0 {
		c.latest = slices.MaxFunc(r.old, compareRevision)
	}
	if c.latest != nil {
		c.Name = c.latest.Name
		c.State = c.states[c.latest]
		c.WasHeld = c.State.Held()
	}
	if policy != nil {
		c.resolveConflict()
	}
	return c
}

// resolveConflict handles a strategy that admission rejects, in a Deployment that was stored before an upgrade.
func (c *checked) resolveConflict() {
	conflict := c.Policy.Strategy.Conflict(c.d.Spec.Strategy)
	begun := c.latest == c.newSet && c.State != nil && !c.State.Phase.Final() && c.State.Strategy == c.Policy.Strategy
	if conflict == "" || (begun && rolling(c.d)) {
		return
	}
	if c.d.Status.ObservedGeneration < c.d.Generation {
		c.Event(corev1.EventTypeWarning, "RolloutStrategyIgnored", "Using the strategy rolling, because %s %s", c.Policy.Strategy, conflict)
	}
	c.Policy.Strategy = model.Rolling
}

func hasState(rs *appsv1.ReplicaSet) bool { return rs.Annotations[model.StateAnnotation] != "" }

// isFallback reports whether a set is the stable set of a revision that still has pods, but has not succeeded.
func (r *rollout) isFallback(rs *appsv1.ReplicaSet) bool {
	return slices.ContainsFunc(active(r.all()), func(other *appsv1.ReplicaSet) bool {
		state := model.StateOf(other)
		return state != nil && state.Phase != model.Succeeded && state.Stable == rs.Name
	})
}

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
	c.pruneStates()
	c.clearConditions()
	switch {
	case c.State != nil && c.State.Phase != model.Succeeded:
		c.stable = c.named(c.State.Stable)
		c.run()
	case slices.ContainsFunc(c.all(), c.withdrawn):
		// An ordinary rollout would count the withdrawn pods as available.
		c.move(desired(c.d)+maxSurge(c.d), target{c.latest, desired(c.d)})
	case c.postponed && c.states[c.newSet] != nil && c.states[c.newSet].Phase == model.RolledBack:
		// An ordinary pause would give the rolled back set the highest revision, and could remove the stable set.
		c.move(desired(c.d)+maxSurge(c.d), target{c.latest, desired(c.d)})
	case c.plan.Create != nil: // The ordinary rollout scales the new set once it exists.
	case !c.d.Spec.Paused && c.holdOfOthers() != "":
		// An ordinary rollout, such as a return to the stable set, would replace the pods.
		c.move(desired(c.d)+maxSurge(c.d), target{c.latest, desired(c.d)})
		c.Hold(c.holdOfOthers())
	default:
		c.Hold("")
		return false, nil
	}
	c.report()
	return true, nil
}

// changeTemplate ends the rollout of the previous template, and begins the next. Without a stable set other than
// the new set, or without pods to check, the next rollout is an ordinary one.
func (c *checked) changeTemplate() error {
	if c.tookOver() && c.State.Phase == model.Promoting {
		c.Succeed("The revision was promoted before a newer template replaced it.")
	}
	stable := c.findStable()
	c.supersede(stable)
	if state := c.states[stable]; state != nil {
		state.Traffic = nil
	}
	c.restartDeadline()
	if err := c.ensureNew(); err != nil {
		return err
	}
	c.latest = c.newSet
	c.Name = c.newSet.Name
	c.State = c.states[c.newSet]
	if c.Policy != nil && stable != nil && stable != c.newSet && desired(c.d) > 0 {
		others := map[string]*model.State{}
		for rs, state := range c.states {
			others[rs.Name] = state
		}
		c.Begin(stable.Name, others)
		c.startAttempt()
	} else if stable != c.newSet || !c.State.Proven() { // A stable set's state says which set was stable before it.
		c.dropState()
	}
	return nil
}

// tookOver reports whether the latest set was promoted and serves, although its rollout has not succeeded. The next
// template must not hand the traffic back to the stable set, unless it is that set's template.
func (c *checked) tookOver() bool {
	s := c.State
	if s == nil || c.Aborted() {
		return false
	}
	if c.newSet != nil && c.newSet.Name == s.Stable {
		return false
	}
	if s.Weight() == 100 {
		// If a rollout has halted after its switch, the stable pods may serve as the fallback, and must stay.
		return !s.Failed() || reliablyAvailable(c.latest) >= desired(c.d)
	}
	return s.Phase == model.Promoting && s.Strategy != model.BlueGreen && reliablyAvailable(c.latest) > 0
}

// findStable returns the set that the next rollout can roll back to, or nil.
func (c *checked) findStable() *appsv1.ReplicaSet {
	if c.State != nil {
		if c.State.Proven() || c.tookOver() {
			return c.latest
		}
		if stable := c.named(c.State.Stable); stable != nil {
			return stable
		}
	}
	for _, state := range c.states {
		if state.Phase == model.RolledBack && state.Stable == c.latest.Name {
			return c.latest // The template had returned to the stable set.
		}
	}
	if running := active(c.all()); len(running) == 1 && wasComplete(c.d.Status) {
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
	case c.State == nil:
		return
	case c.State.Proven() || c.tookOver():
		for _, rs := range c.all() {
			if c.withdrawn(rs) && !drained(rs) {
				c.states[rs] = cmp.Or(c.states[rs], &model.State{Strategy: c.State.Strategy, Phase: model.Succeeded})
				c.states[rs].Traffic = &model.Traffic{}
				if c.State.Shifted.After(c.states[rs].Shifted.Time) {
					c.states[rs].Shifted = c.State.Shifted
				}
			}
		}
		c.State.Traffic = nil
		return
	case !c.State.Phase.Final():
		c.State.SetMessage("A newer template replaced this revision before its verdict.")
		c.Event(corev1.EventTypeNormal, "RolloutSuperseded", "The template changed before the verdict on replica set %s", c.latest.Name)
	}
	if c.State.Phase != model.RolledBack {
		c.Enter(model.RolledBack)
	}
	if c.State.Traffic != nil {
		c.setWeight(0)
		if stable == nil || c.State.Traffic.Weight > 0 {
			c.setTraffic(nil) // Its pods are needed until others replace them.
		}
	}
}

// startAttempt registers the state of a new attempt, and restarts the progress deadline.
func (c *checked) startAttempt() {
	c.states[c.latest] = c.State
	c.restartDeadline()
}

// pruneStates removes the state that no longer has a purpose.
func (c *checked) pruneStates() {
	if c.State != nil && c.State.Phase != model.Succeeded {
		switch {
		case c.Policy == nil:
			c.abandon("the Deployment has no valid " + model.StrategyAnnotation + " annotation")
		case c.named(c.State.Stable) == nil:
			c.abandon("the stable replica set " + c.State.Stable + " no longer exists")
		}
	}
	for rs, state := range c.states {
		if state.Traffic != nil && state.Phase.Final() && c.withdrawnSideDrained(rs, state) {
			state.Traffic = nil
		}
		if c.Policy == nil && state.Traffic == nil && rs != c.latest {
			delete(c.states, rs)
		}
	}
	if c.Policy == nil && c.State != nil && c.State.Phase == model.Succeeded && c.State.Traffic == nil {
		c.dropState()
	}
}

func (c *checked) abandon(cause string) {
	c.Event(corev1.EventTypeWarning, "RolloutUnchecked", "Rolling out replica set %s without checks, because %s", c.latest.Name, cause)
	// An ordinary Deployment would take blue-green's excess from the stable set when it is paused or scaled.
	if excess := total(c.all(), size) - desired(c.d) - maxSurge(c.d); excess > 0 {
		c.shrink(c.latest, max(size(c.latest)-excess, reliablyAvailable(c.latest)))
	}
	c.dropState()
	c.restartDeadline()
}

func (c *checked) dropState() {
	delete(c.states, c.latest)
	c.State = nil
}

// save writes the changed states to their sets.
func (c *checked) save() {
	for _, rs := range c.all() {
		state := c.states[rs]
		if state == nil {
			delete(rs.Annotations, model.StateAnnotation)
			continue
		}
		stored := model.StateOf(rs)
		text := c.Throttle(stored, state).String()
		if stored == nil || stored.String() != text {
			metav1.SetMetaDataAnnotation(&rs.ObjectMeta, model.StateAnnotation, text)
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
