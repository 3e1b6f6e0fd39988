package combined_test

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// tick is the time between two checks. No pod starts or terminates faster.
const tick = 500 * time.Millisecond

// outcome is the result of a script.
type outcome struct {
	// violated names the first invariant that did not hold, if any.
	violated string
	// trace has the steps, each change of the cluster, and the violation.
	trace []string
	// reached has the actions that took effect, each with the phase that it met.
	reached []string
	// replay has the steps and the cluster's faults in the order in which they were taken.
	replay script
}

// world is a running script.
type world struct {
	script
	outcome
	model
	*cluster
	namespace string
	observer  *observer
	// began is when the script began, and noted when the last step was taken.
	began, noted time.Time

	before, now view
	releases    int
	converging  bool
	// load is the traffic, as the number of pods that it needs.
	load int
	// suffered counts the cluster's faults that the world knows of. broken is the node that has a fault.
	suffered                       int
	broken                         string
	powerless, agentless, cordoned bool
	// proxyStarting is set until the ingress proxy has responded, on a platform that runs the proxy.
	proxyStarting bool
	// disturbed has the pods that a user has deleted or a fault has hit.
	disturbed map[types.UID]bool
}

func newWorld(c *cluster, namespace string, s script) *world {
	return &world{
		script: s, replay: script{features: s.features}, model: newModel(), cluster: c, namespace: namespace,
		began: time.Now(), disturbed: map[types.UID]bool{}, load: when(s.has("sleep"), 0, s.replicas()),
	}
}

// play runs the script. It calls started once the first version is stable.
func (w *world) play(started func()) outcome {
	w.observer = observe(w)
	defer func() { w.observer.stop() }()
	if _, err := sdk.Create(w.ctx, w.client, &corev1.Namespace{Name: w.namespace}); err != nil {
		w.violate("create", "%v", err)
	}
	w.create(w.companions(w.release("good"))...)
	w.create(w.workload(w.release("good")))
	w.await("start", time.Minute, func() bool { return w.stable != "" })
	if w.proxyStarting {
		w.await("start", 5*time.Minute, func() bool { return !w.proxyStarting })
	}
	started()
	w.noted = time.Now()
	for _, step := range w.steps {
		w.do(step)
	}
	for w.violated == "" && !w.calm.Load() {
		w.wait(time.Second)
	}
	w.note("")
	w.converging = true
	w.converge()
	w.cleanUp()
	return w.outcome
}

func (w *world) release(behaviour string) release {
	w.releases++
	return release(fmt.Sprintf("%d-%s", w.releases, behaviour))
}

func (w *world) log(format string, args ...any) {
	if w.violated == "" {
		w.trace = append(w.trace, fmt.Sprintf("%6.1fs ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
	}
}

// violate records the first violation, which ends the script.
func (w *world) violate(invariant, format string, args ...any) {
	if w.violated == "" {
		w.log("VIOLATION of %s: %s", invariant, fmt.Sprintf(format, args...))
		w.violated = invariant
	}
}

// do takes a step. A step that does not apply does nothing, so every part of a script is a script.
func (w *world) do(step string) {
	if w.violated != "" {
		return
	}
	verb, argument, _ := strings.Cut(step, " ")
	if verb == "wait" {
		w.wait(time.Duration(number(argument)) * time.Second)
		return
	}
	if _, ok := faults[verb]; ok {
		_ = w.inflict(step) // suffer logs the step if it applies.
	} else {
		phase := w.now.state.Phase
		w.note(step)
		w.command(verb)
		if err := actionNamed(verb).do(w, argument); err != nil {
			w.log("  no effect: %v", err)
		} else {
			w.reach(verb, phase)
		}
		w.noted = time.Now()
	}
	w.wait(tick)
}

// note adds a step to the trace and to the replay.
func (w *world) note(step string) {
	if step != "" {
		w.log("> %s", step)
	}
	if w.converging {
		return
	}
	if pause := int(time.Since(w.noted).Seconds()); pause > 0 {
		w.replay.steps = append(w.replay.steps, fmt.Sprint("wait ", pause))
	}
	w.noted = time.Now()
	if step != "" {
		w.replay.steps = append(w.replay.steps, step)
	}
}

// reach records that a step has taken effect in a phase.
func (w *world) reach(verb string, phase rollout.Phase) {
	w.reached = append(w.reached, verb+" in "+cmp.Or(string(phase), "NoRollout"))
}

func (w *world) wait(d time.Duration) { w.until(d, func() bool { return false }) }

// until lets time pass, sends the traffic and checks the invariants, until done or for at most limit.
func (w *world) until(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); w.violated == "" && time.Now().Before(end); {
		time.Sleep(tick)
		end = end.Add(w.suffer())
		w.settle(w.observer)
		w.before, w.now = w.now, w.observer.view()
		if text := w.now.String(); text != w.before.String() {
			w.log("%s", text)
		}
		w.serve(w)
		w.check()
		if done() {
			return true
		}
	}
	return false
}

// await is until for something that must happen.
func (w *world) await(invariant string, limit time.Duration, done func() bool) {
	if !w.until(limit, done) {
		w.violate(invariant, "not within %v: %s", limit, w.now.state.Message)
	}
}
