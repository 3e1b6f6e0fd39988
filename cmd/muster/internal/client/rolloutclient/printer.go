package rolloutclient

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

// logInterval is the least time between two reports of the same phase in a log.
const logInterval = 15 * time.Second

// Printer prints the progress of a rollout: a line for each phase, followed by the phase's numbers.
type Printer struct {
	Out io.Writer
	// Width returns the columns of the terminal, on which the numbers are updated in place. It is nil for a log.
	Width func() int

	title, phase string
	// latest has the lines with the phase's numbers. shown has those that were last printed, at the time shownAt.
	latest, shown []string
	shownAt       time.Time
	// rows is the height of shown on the terminal.
	rows int
}

// Print reports what has changed since the previous call.
func (p *Printer) Print(s Status, now time.Time) error {
	var text strings.Builder
	title := titleOf(s)
	phase := phaseOf(s)
	retitled := title != p.title && (s.Phase != Pending || p.title == "")
	changed := retitled || phase != p.phase
	if changed {
		p.flush(&text, now)
		if retitled {
			p.title = title
			text.WriteString(printable.Escape(title) + "\n")
		}
		p.phase = phase
		p.shown = nil
		p.rows = 0
		text.WriteString(now.Format(time.TimeOnly) + "  " + printable.Escape(phase) + "\n")
	}
	p.latest = numbersOf(s)
	if changed || p.Width != nil || now.Sub(p.shownAt) >= logInterval {
		p.flush(&text, now)
	}
	_, err := io.WriteString(p.Out, text.String())
	return err
}

// flush prints the latest numbers, unless they are already shown.
func (p *Printer) flush(text *strings.Builder, now time.Time) {
	if slices.Equal(p.latest, p.shown) {
		return
	}
	if p.rows > 0 {
		fmt.Fprintf(text, "\r\x1b[%dA\x1b[J", p.rows)
	}
	p.shown = p.latest
	p.shownAt = now
	p.rows = 0
	for _, line := range p.latest {
		line = "          " + strings.TrimRight(line, " ")
		text.WriteString(line + "\n")
		if p.Width != nil {
			p.rows += 1 + (len([]rune(line))-1)/max(p.Width(), 1)
		}
	}
}

func titleOf(s Status) string {
	title := s.Target.String()
	if s.Revision > 0 {
		title += fmt.Sprintf(", revision %d", s.Revision)
	}
	switch {
	case s.State != nil && s.State.Attempt > 1:
		return fmt.Sprintf("%s (%s, attempt %d)", title, s.State.Strategy, s.State.Attempt)
	case s.State != nil:
		return fmt.Sprintf("%s (%s)", title, s.State.Strategy)
	case s.unchecked != "" && s.Phase != Pending:
		return title + " (without checks: " + s.unchecked + ")"
	}
	return title
}

func phaseOf(s Status) string {
	text := string(s.Phase)
	if state := s.State; state != nil && state.Phase == s.Phase && !s.Phase.Final() {
		if state.Steps > 1 && state.Step < state.Steps {
			text += fmt.Sprintf(", step %d of %d", state.Step+1, state.Steps)
		}
		if state.Traffic != nil {
			text += fmt.Sprintf(", %d%% of the traffic", state.Traffic.Weight)
		}
		if !state.Until.IsZero() {
			text += ", until " + state.Until.Local().Format(time.TimeOnly)
		}
	}
	if s.Err() != nil && s.Message != "" {
		text += ": " + s.Message
	}
	return text
}

// numbersOf returns the lines that can change within a phase.
func numbersOf(s Status) (lines []string) {
	if !s.Done() && s.Message != "" {
		lines = append(lines, printable.Escape(s.Message))
	}
	if s.Phase == Pending {
		return lines
	}
	lines = append(lines, fmt.Sprintf("Pods: %d desired, %d updated, %d available", s.Pods.Desired, s.Pods.Updated, s.Pods.Available))
	if s.State != nil && len(s.State.Results) > 0 {
		lines = append(lines, resultLines(s.State.Results)...)
	}
	if s.State != nil && s.State.Traffic != nil {
		lines = append(lines, previewLines(s.State.Traffic.Preview)...)
	}
	if s.Phase == rollout.AwaitingApproval {
		lines = append(lines, "To continue, run "+s.command("muster rollout promote")+".")
	}
	return lines
}

func resultLines(results []rollout.Result) []string {
	var table strings.Builder
	w := columns.NewWriter(&table)
	fmt.Fprint(w, "CHECK\tOUTCOME\tNEW\tSTABLE")
	for _, r := range results {
		fmt.Fprintf(w, "\n%s\t%s\t%s\t%s", cell(r.Check), cell(string(r.Outcome)), cell(r.New), cell(r.Stable))
	}
	_ = w.Flush() // A Builder does not fail.
	return strings.Split(table.String(), "\n")
}

func previewLines(p rollout.Preview) (lines []string) {
	add := func(kind, value string) {
		if value != "" {
			lines = append(lines, "Preview "+kind+": "+printable.Escape(value))
		}
	}
	add("header", strings.Replace(p.Header, "=", ": ", 1))
	add("cookie", p.Cookie)
	add("host", p.Host)
	return lines
}

func cell(text string) string { return cmp.Or(printable.Escape(text), "-") }
