package volumesim_test

import (
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/grpclog"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// scenario begins in a settled world, with the primary on n1 and the standby on n2.
type scenario struct {
	name, failover string
	run            func(w *world)
	// ends is the primary at the end of a run without faults.
	ends string
}

func move(to string) func(*world) {
	return func(w *world) {
		w.annotate(localvolume.AnnotationMoveTo, to)
		time.Sleep(10 * time.Second)
	}
}

// whileOff keeps a node powered off for as long as do runs.
func (w *world) whileOff(name string, do func()) {
	h := w.hosts[name]
	w.locked(func() { h.held = true })
	h.powerOff(0)
	time.Sleep(3 * time.Second)
	do()
	w.locked(func() { h.held = false })
}

func (w *world) promoteByHand() {
	w.annotate(localvolume.AnnotationPromote, "0")
	time.Sleep(10 * time.Second)
	w.annotate(localvolume.AnnotationPromote, nil) // The administrator no longer vouches that the node is off.
}

func scenarios() []scenario {
	return append([]scenario{
		{"move to the standby", "automatic", move("n2"), "n2"},
		{"move to a third node", "manual", move("n3"), "n3"},
		{"canceled and repeated move", "automatic", func(w *world) {
			for range 3 {
				w.annotate(localvolume.AnnotationMoveTo, "n3")
				time.Sleep(w.between(0, 3*time.Second))
				w.annotate(localvolume.AnnotationMoveTo, nil)
				time.Sleep(w.between(0, 3*time.Second))
			}
			move("n2")(w)
		}, "n2"},
		{"manual promotion", "manual", func(w *world) { w.whileOff("n1", w.promoteByHand) }, "n2"},
		{"power cut", "automatic", func(w *world) { w.hosts["n1"].powerOff(30 * time.Second); time.Sleep(30 * time.Second) }, "n2"},
		{"partition", "automatic", func(w *world) { w.net.stall("n1", "", 30*time.Second); time.Sleep(30 * time.Second) }, "n2"},
		{"stopped agent", "automatic", func(w *world) { w.hosts["n1"].crash(30 * time.Second); time.Sleep(30 * time.Second) }, "n2"},
		{"false alarm", "automatic", func(w *world) {
			w.locked(func() { w.hosts["n1"].suspected = time.Now().Add(25 * time.Second) })
			time.Sleep(25 * time.Second)
		}, "n1"},
		{"primary returns during the commit", "automatic", func(w *world) {
			w.locked(func() { w.commitDelay = 20 * time.Second })
			w.net.stall("n1", "", 20*time.Second)
			w.net.stall("n1", "n2", 45*time.Second)
			time.Sleep(19 * time.Second)
			w.locked(func() { w.commitDelay = 0 })
			time.Sleep(26 * time.Second)
		}, "n1"},
	}, slices.Concat(diskScenarios(), optionalScenarios())...)
}

// fault strikes the host that has reached a step, or the victim if one is named.
type fault struct {
	kind, victim, peer string
	duration           time.Duration
}

func faultKinds() []string { return []string{"crash", "power cut", "pause", "isolate", "partition"} }

func randomFault(r *rand.Rand, kind string) fault {
	hosts := append(nodeNames(), "c1", "c2", api)
	// The durations are around the lease's margin, its end, and well beyond it.
	f := fault{kind: kind, peer: hosts[r.IntN(len(hosts))], duration: []time.Duration{1, 8, 14, 35}[r.IntN(4)]*time.Second + time.Duration(r.Int64N(int64(4*time.Second)))}
	if r.IntN(3) == 0 {
		f.victim = hosts[r.IntN(len(hosts)-1)]
	}
	return f
}

func (w *world) reached(h *host, step string) {
	var f fault
	w.locked(func() {
		// Renewals and generations repeat. A step counts once for each volume in each version of the placement.
		w.seen[h.name+step]++
		if w.faults != nil && w.seen[h.name+step] <= len(w.names) {
			f = w.faults[w.steps]
			w.steps++
		}
	})
	if f.kind == "" {
		return
	}
	w.logf("at %q on %s: %+v", step, h.name, f)
	if f.victim != "" {
		h = w.hosts[f.victim]
	}
	switch f.kind {
	case "crash":
		h.crash(f.duration)
	case "power cut":
		h.powerOff(f.duration)
		if h.machine != nil {
			h.machine.Reboot()
		}
	case "pause":
		h.pause(f.duration)
	case "isolate":
		w.net.stall(h.name, "", f.duration)
	case "partition":
		w.net.stall(h.name, f.peer, f.duration)
	}
}

// settle waits until all faults have ended, the pod writes, and the volume is protected again.
func (w *world) settle(s scenario) {
	for calm, deadline := 0, time.Now().Add(5*time.Minute); calm < 2; time.Sleep(time.Second) {
		pv, _ := w.volumes.Get("", w.names[0])
		_, p := w.placement()
		ok := p.Standby != "" && p.Move == nil && len(p.Former) == 0 && pv.Annotations[localvolume.AnnotationMoveTo] == "" &&
			p.Armed == (s.failover == "automatic") && !localvolume.Disarmed(pv)
		for _, h := range w.hosts {
			ok = ok && h.left(&h.down) <= 0 && w.net.stalled(h.name, api) <= 0
		}
		w.locked(func() {
			calm++
			if !ok || w.lossy || time.Since(w.acknowledged) > time.Second {
				calm = 0
			}
			if time.Now().After(deadline) {
				w.violated("no recovery: %+v", p)
				calm = 2
			}
		})
	}
}

type outcome struct {
	violations, log, primary string
	steps                    int
}

func simulate(t *testing.T, s scenario, seed uint64, bug string, faults map[int]fault) (o outcome) {
	randtest.Bubble(t, func(t *testing.T) {
		w, stop := newWorld(t, seed, s.failover, bug)
		w.settle(s)
		time.Sleep(w.between(0, 4*time.Second))
		w.locked(func() { w.faults, w.seen = faults, map[string]int{} })
		s.run(w)
		w.settle(s)
		w.locked(func() { w.faults = nil })
		w.settle(s)
		stop()
		for h, write := range w.diverged {
			if !slices.ContainsFunc(h.machine.Aside(), func(content string) bool { n, _ := strconv.Atoi(content); return n >= write }) {
				w.violated("%s has not kept write %d aside, but %q", h.name, write, h.machine.Aside())
			}
		}
		primary, _ := w.placement()
		o = outcome{strings.Join(w.violations, "\n"), strings.Join(w.log, "\n"), primary.name, w.steps}
	})
	return o
}

func (o outcome) check(t *testing.T, s scenario, seed uint64) {
	t.Helper()
	if o.violations != "" {
		t.Fatalf("%s, seed %d:\n%s\n\n%s", s.name, seed, o.violations, o.log)
	}
}

// sweep runs each scenario without faults, and then with each kind of fault at every stride-th step. Half of the
// runs have a second fault. The seed fixes the faults, but not the order of simultaneous steps.
func sweep(t *testing.T, stride int) {
	for i, s := range scenarios() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			clean := simulate(t, s, 0, "", map[int]fault{})
			clean.check(t, s, 0)
			if clean.primary != s.ends {
				t.Fatalf("the volume is on %s, want %s:\n%s", clean.primary, s.ends, clean.log)
			}
			runs, kinds := 0, faultKinds()
			for k, kind := range kinds {
				for step := (i + k*stride/len(kinds)) % stride; step < clean.steps; step += stride {
					seed := uint64(i<<20 | k<<16 | step)
					r := rand.New(rand.NewPCG(seed, 1))
					faults := map[int]fault{step: randomFault(r, kind)}
					if r.IntN(2) == 0 {
						faults[step+1+r.IntN(40)] = randomFault(r, kinds[r.IntN(len(kinds))])
					}
					simulate(t, s, seed, "", faults).check(t, s, seed)
					runs++
				}
			}
			t.Logf("%d steps, %d runs", clean.steps, runs)
		})
	}
}

func TestMain(m *testing.M) {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) // Delayed pings arrive in bursts.
	m.Run()
}

func TestFaultsAtSomeSteps(t *testing.T) { sweep(t, 120) }

func TestInjectedBugsAreFound(t *testing.T) {
	for _, test := range []struct{ bug, scenario, want string }{
		{"skip Fence", "partition", "two writers"},
		{"no network fence", "stopped agent", "two writers"},
		{"disarm without the API", "false alarm", "two writers"},
		{"unconditional transaction", "primary returns during the commit", "two writers"},
		{"skip Seal", "move to the standby", "lost writes"},
		{"skip Seal", "lost directory, by hand", "two writers"},
	} {
		s := scenarios()[slices.IndexFunc(scenarios(), func(s scenario) bool { return s.name == test.scenario })]
		var o outcome
		for seed := uint64(0); seed < 5 && !strings.Contains(o.violations, test.want); seed++ {
			o = simulate(t, s, seed, test.bug, nil)
		}
		if !strings.Contains(o.violations, test.want) {
			t.Errorf("%s: got %q, want %s\n%s", test.bug, o.violations, test.want, o.log)
		}
	}
}
