package runner_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

var seeds = flag.Uint64("seeds", 12, "number of random histories")

func TestRandomHistoriesConverge(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			good := files{"a": "1", "b": "1", "c": "1"}
			simulate(t, good, func(t *testing.T, w *world) {
				disturb(w, rand.New(rand.NewPCG(seed, 0)))
				set(w, &w.down, false)
				w.push(good)
				id := w.request(func(r *settings.Requests) { r.Suspended = false })
				time.Sleep(6 * time.Minute)
				status := w.status()
				equal(t, "finished", status.Finished, id)
				equal(t, "runner", status.Runner, w.process.pod)
				for path, content := range good {
					equal(t, "state of "+path, status.Targets[path].State, gitstatus.Deployed)
					w.locked(func() { equal(t, "content of "+path, w.live[path], content) })
				}
			})
		})
	}
}

func disturb(w *world, random *rand.Rand) {
	restore := w.backUp()
	for step := range 30 {
		switch random.IntN(12) {
		case 0:
			w.crash()
		case 1: // The old runner continues on a lost node.
			w.deletePod(w.process.pod)
			time.AfterFunc(5*time.Minute, w.process.stop)
			w.newPod(fmt.Sprint("pod", step))
		case 2:
			set(w, &w.down, random.IntN(3) == 0)
		case 3:
			w.cluster.Stop("a")
			time.Sleep(time.Duration(random.IntN(30)) * time.Second)
			w.cluster.Start("a")
		case 4:
			restore = w.backUp()
		case 5:
			restore()
		case 6:
			w.request(force, func(r *settings.Requests) { r.Suspended = random.IntN(3) == 0 })
		default:
			w.push(randomCommit(random))
			w.request()
		}
		time.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
	}
}

func randomCommit(random *rand.Rand) files {
	contents := []string{"1", "1", "1", "2", "bad", "failing", "slow", "broken", "held", "needs a", "project p"}
	commit := files{}
	for _, path := range []string{"a", "b", "c"} {
		if random.IntN(8) > 0 {
			commit[path] = contents[random.IntN(len(contents))]
		}
	}
	return commit
}

// backUp returns a function that restores the objects, the requests and the status, and lets the runner notice.
func (w *world) backUp() func() {
	w.mu.Lock()
	live := maps.Clone(w.live)
	w.mu.Unlock()
	requests := w.configMap(gitstatus.Name(source))
	status := w.configMap(gitstatus.StatusName(source))
	time.Sleep(5 * time.Second) // A restore within one deployment would leave the status unchanged.
	return func() {
		w.overwrite(requests)
		set(w, &w.live, maps.Clone(live))
		w.overwrite(status)
		time.Sleep(30 * time.Second)
	}
}
