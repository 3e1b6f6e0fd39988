// Package crashloop counts a server's crashes, and decides when to hold back its controllers. A stored object can
// crash a controller at every start, and an administrator then needs the API to delete that object.
//
// Only Go's panics and fatal errors, and OOM kills, are crashes. A kill by an operator or a power loss is not.
package crashloop

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// threshold is the number of crashes in a row from which each one starts a hold.
	threshold = 3
	// Each hold is twice as long as the previous one.
	firstHold, maxHold = 5 * time.Minute, time.Hour
	// healthyAfter is how long the controllers must run before the crashes are forgotten.
	healthyAfter = 10 * time.Minute
	// checkInterval is how often the machine's OOM kills are counted, so that those of other processes are not
	// mistaken for the server's.
	checkInterval = 10 * time.Second
)

// State is a server's recent history of crashes.
type State struct {
	// Crashes counts the crashes in a row.
	Crashes int `json:"crashes"`
	// Cause describes the last crash in one line.
	Cause string `json:"cause,omitempty"`
	// HeldUntil is the end of the hold. It is zero or in the past if there is none.
	HeldUntil time.Time `json:"heldUntil,omitzero"`
}

// Repeated reports whether the server has crashed often enough for a hold, even if the hold has ended.
func (s State) Repeated() bool { return s.Crashes >= threshold }

// HoldLeft returns the remaining time of the hold, which is limited even if the clock was set back.
func (s State) HoldLeft() time.Duration { return min(max(time.Until(s.HeldUntil), 0), maxHold) }

// Advice describes the hold for an administrator. It omits the cause, which may quote any object.
func (s State) Advice(server string) string {
	return fmt.Sprintf("server %s crashed %d times in a row, and holds back its scheduler and controllers until %s: "+
		"delete or fix the object that causes the crashes, and restart the server; its log has the details",
		server, s.Crashes, s.HeldUntil.UTC().Format("15:04 UTC"))
}

// Recorded returns the state that the running server in a data directory has recorded.
func Recorded(dataDir string) State {
	r, _ := read(dataDir)
	return r.State
}

// Guard records the crashes of this process.
type Guard struct {
	// State includes the end of the previous process. It does not change afterwards.
	State
	dataDir string
	observe func() machine
}

// New reads how the previous process ended. It writes nothing, so the caller need not hold the directory's lock yet.
func New(dataDir string) *Guard { return newGuard(dataDir, observeMachine) }

func newGuard(dataDir string, observe func() machine) *Guard {
	previous, output := read(dataDir)
	g := &Guard{State: previous.State, dataDir: dataDir, observe: observe}
	cause := causeIn(output)
	if cause == "" && observe().killedSince(previous.Machine) {
		cause = "probably killed by the kernel's OOM killer" // The count includes the machine's other processes.
	}
	if cause == "" {
		return g
	}
	g.Crashes++
	g.Cause = cause
	if g.Repeated() {
		g.HeldUntil = time.Now().Add(wait.Exponential(firstHold, maxHold, g.Crashes-threshold))
	}
	return g
}

// Run records a crash until ctx ends, which also ends the hold. The caller closes started when the controllers start.
// A failed write is only logged, because a full disk must not stop the server.
func (g *Guard) Run(ctx context.Context, started <-chan struct{}, logger *slog.Logger) {
	save := func(r record) {
		if err := write(g.dataDir, r); err != nil {
			logger.Warn("recording the server's crashes failed; its controllers may not be held back after repeated crashes", "path", g.dataDir, "error", err)
		}
	}
	saved := record{State: g.State, Machine: g.observe()}
	save(saved)
	var healthy time.Duration
	for tick.Wait(ctx, checkInterval) {
		select {
		case <-started:
			healthy += checkInterval
		default:
		}
		next := record{State: saved.State, Machine: g.observe()}
		if healthy >= healthyAfter {
			next.State = State{}
		}
		if next != saved {
			saved = next
			save(saved)
		}
	}
	save(record{Crashes: saved.Crashes, Cause: saved.Cause})
	_ = debug.SetCrashOutput(nil, debug.CrashOptions{}) // It cannot fail without a file.
}
