// Package logquery holds the rules of a log search that API servers and agents share: what a valid query is,
// its limits, and which lines are the last ones.
package logquery

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/bounded"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// MaxTail is the largest tail of a query.
	MaxTail = 10000
	// MaxDuration is how long the nodes may take to find the existing lines.
	MaxDuration = 2 * time.Minute
	// BatchBytes is the size at which a response is sent.
	BatchBytes = 64 << 10
	// maxField is the longest pattern, selector or name, in bytes.
	maxField = 1024
	// maxProgram bounds the instructions of a compiled pattern, and so the work for each byte of a log.
	maxProgram = 1100
)

// Query is a valid query.
type Query struct {
	*logsv1.Query
	// Regexp is nil if the query has no pattern.
	Regexp   *regexp.Regexp
	Selector labels.Selector
}

// Compile validates a query.
func Compile(q *logsv1.Query) (*Query, error) {
	if err := check(q); err != nil {
		return nil, err
	}
	out := &Query{Query: q}
	var err error
	if out.Selector, err = bounded.LabelSelector(q.GetLabelSelector()); err != nil {
		return nil, fmt.Errorf("invalid label selector: %w", err)
	}
	if q.GetPattern() != "" {
		if out.Regexp, err = bounded.Regexp(q.GetPattern(), maxProgram); err != nil {
			return nil, fmt.Errorf("invalid pattern: %w", err)
		}
	}
	return out, nil
}

func check(q *logsv1.Query) error {
	since, until := q.GetSince(), q.GetUntil()
	switch {
	case max(len(q.GetPod()), len(q.GetWorkloadKind()), len(q.GetWorkload()), len(q.GetContainer()), len(q.GetLabelSelector()), len(q.GetPattern())) > maxField:
		return fmt.Errorf("a pattern, selector or name exceeds the limit of %d bytes", maxField)
	case len(validation.IsDNS1123Label(q.GetNamespace())) > 0:
		return fmt.Errorf("%.64q is not a valid namespace name", q.GetNamespace())
	case (q.GetWorkload() == "") != (q.GetWorkloadKind() == ""):
		return errors.New("a workload needs both a kind and a name")
	case q.GetTail() < 0 || q.GetTail() > MaxTail:
		return fmt.Errorf("tail must be between 0 and the limit of %d lines", MaxTail)
	case (since != nil && !since.IsValid()) || (until != nil && !until.IsValid()):
		return errors.New("since or until is not a valid time")
	case until != nil && q.GetFollow():
		return errors.New("until cannot be combined with follow")
	case since != nil && until != nil && !since.AsTime().Before(until.AsTime()):
		return errors.New("since must be earlier than until")
	}
	return nil
}

// Size estimates the bytes of a line in a response.
func Size(l *logsv1.Line) int {
	const otherFields = 100
	return len(l.GetText()) + len(l.GetPod()) + len(l.GetContainer()) + len(l.GetNode()) + otherFields
}

// Compare orders lines by time.
func Compare(a, b *logsv1.Line) int { return a.GetTime().AsTime().Compare(b.GetTime().AsTime()) }
