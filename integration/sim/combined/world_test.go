package combined_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/services/apiserver"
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
}

// world is a running script.
type world struct {
	script
	outcome
	model
	t        *testing.T
	ctx      context.Context
	cluster  *sim.Cluster
	observer *observer
	traps    traps
	began    time.Time

	before, now view
	releases    int
	// load is the traffic, as the number of pods that it needs.
	load int
	// broken is the node that has a fault, and repair ends the fault.
	broken    string
	powerless bool
	repair    func()
	// disturbed has the pods that a user has deleted or a fault has hit.
	disturbed map[types.UID]bool
}

// run plays a script on a new cluster.
func run(t *testing.T, s script) outcome {
	w := &world{script: s, model: newModel(), disturbed: map[types.UID]bool{}, load: when(s.has("sleep"), 0, s.replicas())}
	synctest.Test(t, func(t *testing.T) {
		w.t, w.ctx = t, t.Context()
		w.cluster = sim.NewPrepared(t, when(s.has("three-servers"), 3, 1), nodes, w.prepare)
		w.began, w.observer = time.Now(), observe(w.cluster)
		defer func() { w.observer.stop() }()
		w.create(s.companions(w.release("good"))...)
		w.create(s.workload(w.release("good")))
		w.await("start", time.Minute, func() bool { return w.stable != "" })
		for _, step := range s.steps {
			w.do(step)
		}
		w.converge()
		w.cleanUp()
	})
	return w.outcome
}

func (w *world) prepare(c *sim.Cluster) {
	for _, s := range c.Servers {
		s.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	}
	for _, n := range c.Nodes {
		n.Configure = func(config *agent.Config) { config.Runtime, config.NewTrap = application{n.Runtime}, w.traps.create }
	}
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
	phase := when(w.now.state.Phase == "", "NoRollout", string(w.now.state.Phase))
	w.log("> %s", step)
	if err := actionNamed(verb).do(w, argument); err != nil {
		w.log("  no effect: %v", err)
	} else {
		w.reached = append(w.reached, verb+" in "+phase)
	}
	w.wait(tick)
}

func (w *world) wait(d time.Duration) { w.until(d, func() bool { return false }) }

// until lets time pass, sends the traffic and checks the invariants, until done or for at most limit.
func (w *world) until(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); w.violated == "" && time.Now().Before(end); {
		time.Sleep(tick)
		synctest.Wait()
		w.before, w.now = w.now, w.observer.view()
		if text := w.now.String(); text != w.before.String() {
			w.log("%s", text)
		}
		w.serve()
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

// serve divides the load among the Service's endpoints.
func (w *world) serve() {
	serving := w.now.count(func(p podView) bool { return p.serves })
	for _, p := range w.now.pods {
		cores := 0.0
		if p.serves && w.load > 0 {
			cores = coresPerPod * float64(w.load) / float64(serving)
			w.traps.connect(string(p.uid))
		}
		for _, n := range w.cluster.Nodes {
			n.Runtime.Work(string(p.uid), "c", cores)
		}
		if p.node != "" && p.node == w.broken {
			w.disturbed[p.uid] = true
		}
	}
}
