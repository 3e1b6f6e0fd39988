package stateful_test

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// outcome is the result of a script.
type outcome struct {
	// violated names the first invariant that did not hold, if any.
	violated string
	lines    []string
	// reached has the kinds of steps that took effect.
	reached []string
}

func (o outcome) String() string { return strings.Join(o.lines, "\n") }

// trace collects an outcome. It is safe for concurrent use.
type trace struct {
	mu      sync.Mutex
	outcome outcome
}

func (t *trace) log(format string, args ...any) { t.add("", fmt.Sprintf(format, args...)) }

// violate records the first violation, which ends the script.
func (t *trace) violate(invariant, format string, args ...any) {
	t.add(invariant, "VIOLATION of "+invariant+": "+fmt.Sprintf(format, args...))
}

func (t *trace) add(violated, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outcome.violated == "" {
		text = strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n            | ")
		t.outcome.lines = append(t.outcome.lines, time.Now().Format("04:05.000 ")+text)
		t.outcome.violated = violated
	}
}

func (t *trace) reach(kind string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcome.reached = append(t.outcome.reached, kind)
}

func (t *trace) result() outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outcome
}

func (t *trace) failed() bool { return t.result().violated != "" }
