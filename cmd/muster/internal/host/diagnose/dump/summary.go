package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/version"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
)

// section of the summary.
type section struct {
	heading string
	// maxLines limits the lines shown; 0 shows all.
	maxLines int
	// counted shows how often each line occurred.
	counted bool
}

var (
	absent      = section{heading: "Not collected"}
	machines    = section{heading: "Problems on machines", maxLines: 40}
	maintenance = section{heading: "Backups, keys and upgrade", maxLines: 30}
	pods        = section{heading: "Pods that are not ready", maxLines: 20}
	events      = section{heading: "Warning events", maxLines: 10, counted: true}
	logs        = section{heading: "Warnings and errors in the logs (see docs/reference/errors.md)", maxLines: 15, counted: true}
	collected   = section{heading: "Collected"}
)

// summary counts the lines of each section.
type summary map[section]map[string]int

func (s summary) add(to section, line string) {
	if s[to] == nil {
		s[to] = map[string]int{}
	}
	s[to][oneLine(line)]++
}

var (
	errTooLarge = errors.New("the dump reached its size limit (--max-size)")
	errTimeout  = errors.New("the dump timed out (--timeout)")
)

// addProblem adds an already redacted line to the summary.
func (d *Dump) addProblem(to section, format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.summary.add(to, fmt.Sprintf(format, args...))
}

func (d *Dump) missing(what string, why error) {
	d.addProblem(absent, "%s: %s", what, redact(errorText(why)))
}

// wrapping is what gRPC puts around the error of a connection.
var wrapping = regexp.MustCompile(`^.*connection error: desc = "transport: (?:Error while dialing: )?(.*)"$`)

func errorText(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	message := wrapping.ReplaceAllString(status.Convert(err).Message(), "$1")
	return strings.ReplaceAll(message, context.DeadlineExceeded.Error(), "timed out")
}

// recordMember records a member that responded, and reports whether its process has not been seen before.
func (d *Dump) recordMember(m member, report *supportv1.ReportResponse, dir string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	line := fmt.Sprintf("%s %s, version %s", m.part, m.name, report.GetVersion())
	other, known := d.logs[report.GetProcess()]
	if known {
		line += ", whose log is in " + other
	} else if report.GetProcess() != "" {
		d.logs[report.GetProcess()] = dir
	}
	d.summary.add(collected, line)
	return !known
}

// Summary lists what is missing and what is wrong. Read it first.
func (d *Dump) Summary() string {
	var out strings.Builder
	fmt.Fprintf(&out, "Dump of %s, by muster %s.\n", d.taken.UTC().Format(time.RFC3339), version.Version)
	for _, s := range []section{absent, machines, maintenance, pods, events, logs, collected} {
		counts := d.summary[s]
		if len(counts) == 0 {
			continue
		}
		fmt.Fprintf(&out, "\n%s:\n", s.heading)
		lines := slices.Sorted(maps.Keys(counts))
		if s.counted {
			slices.SortStableFunc(lines, func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
		}
		shown := min(len(lines), cmp.Or(s.maxLines, len(lines)))
		for _, line := range lines[:shown] {
			if s.counted {
				line = fmt.Sprintf("%4d  %s", counts[line], line)
			}
			fmt.Fprintf(&out, "  %s\n", line)
		}
		if shown < len(lines) {
			fmt.Fprintf(&out, "  and %d more\n", len(lines)-shown)
		}
	}
	return out.String()
}
