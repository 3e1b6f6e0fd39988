package top

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// Query is a PromQL expression with its time or period.
type Query struct {
	Text string
	// Namespace, if set, hides all other series.
	Namespace string
	// Without a Step, the query is evaluated once: at Until, or at the server's time if Until is zero.
	Since, Until time.Time
	Step         time.Duration
}

func (q Query) path() string {
	path := "/prometheus"
	if q.Namespace != "" {
		path += "/namespaces/" + url.PathEscape(q.Namespace)
	}
	parameters := url.Values{"query": {q.Text}}
	if q.Step > 0 {
		parameters.Set("start", fmt.Sprint(q.Since.Unix()))
		parameters.Set("end", fmt.Sprint(q.Until.Unix()))
		parameters.Set("step", strconv.FormatFloat(q.Step.Seconds(), 'f', -1, 64))
		return path + "/api/v1/query_range?" + parameters.Encode()
	}
	if !q.Until.IsZero() {
		parameters.Set("time", fmt.Sprint(q.Until.Unix()))
	}
	return path + "/api/v1/query?" + parameters.Encode()
}

// Result is a response of the Prometheus HTTP API. It is the JSON output of muster query.
type Result struct {
	Status string `json:"status"`
	Data   struct {
		Type   model.ValueType `json:"resultType"`
		Result json.RawMessage `json:"result"`
	} `json:"data"`
	Warnings []string `json:"warnings,omitempty"`
	Infos    []string `json:"infos,omitempty"`
}

// Empty reports whether the result has no series.
func (r *Result) Empty() bool { return string(r.Data.Result) == "[]" }

// syntaxError is a mistake that the server has located. Lines and columns count from 1.
type syntaxError struct {
	Line, Column int
	Message      string
}

// in returns an error that points at the mistake in the query.
func (e syntaxError) in(query string) error {
	lines := strings.Split(strings.NewReplacer("\t", " ", "\r", " ").Replace(query), "\n")
	line := printable(lines[min(max(e.Line, 1), len(lines))-1])
	indent := spaces(min(e.Column-1, length(line)))
	return fmt.Errorf("invalid query at line %d, column %d: %s\n  %s\n  %s^", e.Line, e.Column, printable(e.Message), line, indent)
}
