package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

const (
	// sampleInterval is how often nodes sample.
	sampleInterval = 15 * time.Second
	// After fullResolution, the history has one sample in each coarseInterval.
	fullResolution = 48 * time.Hour
	coarseInterval = 5 * time.Minute

	// MaxPeriod is the longest period of a request.
	MaxPeriod = 90 * 24 * time.Hour
)

// Request selects the objects and the period of a report. Create it with Parse.
type Request struct {
	// Namespace is empty for all namespaces.
	Namespace         string
	Since, Until, Now time.Time
	// SortBy is one of SortKeys. The default is the first.
	SortBy string

	subject subject
	plural  string
	kind    string // empty for all of the subject's kinds
	name    string // empty for all objects
}

// Parse reads the arguments TYPE, TYPE NAME or TYPE/NAME. Without arguments, it selects all workloads.
func Parse(args []string) (Request, error) {
	word, name, named := strings.Cut(cmp.Or(strings.Join(args, "/"), "workloads"), "/")
	if named && (name == "" || strings.Contains(name, "/")) {
		return Request{}, fmt.Errorf("%q is not TYPE/NAME, such as deploy/web: select a namespace with --namespace", strings.Join(args, " "))
	}
	word, _, _ = strings.Cut(strings.ToLower(word), ".") // as in deployment.apps
	for _, t := range types() {
		if !slices.Contains(strings.Fields(t.words), word) {
			continue
		}
		if named && t.kind == "" {
			return Request{}, fmt.Errorf("%s/%s needs the object's kind, such as deploy/%[2]s or ingress/%[2]s", word, name)
		}
		return Request{subject: t.subject, plural: strings.Fields(t.words)[0], kind: t.kind, name: name}, nil
	}
	return Request{}, fmt.Errorf("unknown type %q: use TYPE or TYPE/NAME, where TYPE is one of %s", word, strings.Join(Types(), ", "))
}

// Types returns the full names of the types that Parse accepts.
func Types() (names []string) {
	for _, t := range types() {
		names = append(names, strings.Fields(t.words)[0])
	}
	return names
}

// Named reports whether the request selects a single object.
func (q Request) Named() bool { return q.name != "" }

// SortKeys returns the values that SortBy accepts.
func (q Request) SortKeys() (keys []string) {
	for _, m := range q.subject.metrics {
		if m.listed {
			keys = append(keys, m.key)
		}
	}
	return append(keys, "name")
}

// NoData explains a report without objects.
func (q Request) NoData() string {
	what, check := q.plural, "the period"
	if q.Named() {
		what, check = fmt.Sprintf("%s %q", q.kind, q.name), "the name, the period"
	}
	access := "that you can read the whole cluster's metrics"
	if q.subject.namespaced && q.Namespace != "" {
		what, access = fmt.Sprintf("%s in namespace %q", what, q.Namespace), "that you can read the namespace's metrics"
	}
	return fmt.Sprintf("no metrics for %s: check %s and %s; new objects can take a minute to appear", what, check, access)
}

// period returns the length of the period, such as 6h.
func (q Request) period() string {
	return model.Duration(max(q.Until.Sub(q.Since).Round(time.Minute), time.Minute)).String()
}

// RoundStep returns the longest round step that divides a period into that many steps, and at least the sample interval.
func RoundStep(period time.Duration, steps int) time.Duration {
	step := sampleInterval
	for _, minutes := range []float64{0.5, 1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440} {
		if round := time.Duration(minutes * float64(time.Minute)); round <= period/time.Duration(steps) {
			step = max(step, round)
		}
	}
	return step
}

// newReport returns an empty report with at least that many steps, if the period has enough samples.
func (q Request) newReport(steps int) *Report {
	period, step := q.Until.Sub(q.Since), sampleInterval
	if q.Now.Sub(q.Since) > fullResolution {
		step = 2 * coarseInterval // a rate needs two samples
	}
	step = max(step, RoundStep(period, steps))
	end := q.Until.Truncate(time.Second)
	r := &Report{
		Start: end.Add(-(period - 1).Truncate(step)), End: end, StepSeconds: int64(step / time.Second),
		Units: map[string]Unit{}, Objects: []Object{},
	}
	r.metrics = slices.DeleteFunc(slices.Clone(q.subject.metrics), func(m metric) bool { return !m.listed && !q.Named() })
	return r
}

// query returns the PromQL expression for a metric.
func (q Request) query(m metric, step time.Duration) string {
	query := cmp.Or(m.summary, m.query)
	if m.summary != "" && q.Named() {
		query = m.query + " or " + m.summary
	}
	var by, matchers []string
	match := func(label, value string) {
		by = append(by, label)
		if value == "" {
			matchers = append(matchers, label+`!=""`)
		} else {
			matchers = append(matchers, fmt.Sprintf("%s=%q", label, value))
		}
	}
	if q.subject.namespaced {
		match("namespace", q.Namespace)
	}
	if q.subject.kindLabel != "" {
		match(q.subject.kindLabel, q.kind)
	}
	match(q.subject.nameLabel, q.name)
	return strings.NewReplacer(
		"$by", strings.Join(by, ", "),
		"$objects", strings.Join(matchers, ", "),
		"$service", fmt.Sprintf("namespace=%q, service=%q", q.Namespace, q.name),
		"$step", model.Duration(step).String(),
		"$window", model.Duration(max(step, 4*sampleInterval)).String(),
		"$fine", model.Duration(min(max(step/20, sampleInterval), coarseInterval)).String(),
	).Replace(query)
}

// objectOf returns the object that a query's result describes.
func (q Request) objectOf(labels model.Metric) Object {
	label := func(name string) string { return string(labels[model.LabelName(name)]) }
	o := Object{Kind: cmp.Or(q.kind, label(q.subject.kindLabel)), Name: cmp.Or(q.name, label(q.subject.nameLabel)), Metrics: map[string]Values{}}
	if q.subject.namespaced {
		o.Namespace = cmp.Or(q.Namespace, label("namespace"))
	}
	return o
}
