// Package top reads the metrics history through the Prometheus HTTP API, and draws it in a terminal.
package top

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"
)

// Report is the history of one or more objects. It is the JSON output of muster top.
type Report struct {
	// Start is the time of each metric's first value. A value describes the step that ends at its time.
	Start       time.Time `json:"start"`
	End         time.Time `json:"end"`
	StepSeconds int64     `json:"stepSeconds"`
	// Units has the unit of each metric.
	Units   map[string]Unit `json:"units"`
	Objects []Object        `json:"objects"`
	// Warnings are the server's, such as one for each node that did not respond.
	Warnings []string `json:"warnings,omitempty"`

	metrics []metric // in the order in which they are shown
}

// Object is a node, pod, workload, route or PersistentVolumeClaim. Metrics without data are omitted.
type Object struct {
	Kind      string            `json:"kind"`
	Namespace string            `json:"namespace,omitempty"`
	Name      string            `json:"name"`
	Metrics   map[string]Values `json:"metrics"`
}

// Values has one value for each step. A gap is NaN, and null in JSON.
type Values []float64

// MarshalJSON implements json.Marshaler.
func (vs Values) MarshalJSON() ([]byte, error) {
	out := []byte{'['}
	for i, v := range vs {
		if i > 0 {
			out = append(out, ',')
		}
		if math.IsNaN(v) {
			out = append(out, "null"...)
		} else {
			out = strconv.AppendFloat(out, v, 'f', -1, 64)
		}
	}
	return append(out, ']'), nil
}

// summary describes the values that are not gaps. Without any, all but total are NaN.
type summary struct{ last, mean, peak, total float64 }

func (vs Values) summary() summary {
	present := slices.DeleteFunc(slices.Clone(vs), math.IsNaN)
	if len(present) == 0 {
		return summary{last: math.NaN(), mean: math.NaN(), peak: math.NaN()}
	}
	s := summary{last: vs.at(len(vs) - 1), peak: slices.Max(present)}
	for _, v := range present {
		s.total += v
	}
	s.mean = s.total / float64(len(present))
	return s
}

// at returns the value of a step, or NaN for a metric without data.
func (vs Values) at(i int) float64 {
	if i >= len(vs) {
		return math.NaN()
	}
	return vs[i]
}

// resample returns one value for each of n columns. A column that covers several steps has their peak.
func (vs Values) resample(n int) Values {
	out := make(Values, n)
	for i := range out {
		from := i * len(vs) / n
		out[i] = vs[from:min(len(vs), max(from+1, (i+1)*len(vs)/n))].summary().peak
	}
	return out
}

func (r *Report) step() time.Duration { return time.Duration(r.StepSeconds) * time.Second }

// steps returns the number of values in each metric.
func (r *Report) steps() int { return int(r.End.Sub(r.Start)/r.step()) + 1 }

// sort orders the objects by a metric's total over the period, highest first, and otherwise by name.
func (r *Report) sort(metric string) {
	slices.SortFunc(r.Objects, func(a, b Object) int {
		return cmp.Or(
			cmp.Compare(b.Metrics[metric].summary().total, a.Metrics[metric].summary().total),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
}
