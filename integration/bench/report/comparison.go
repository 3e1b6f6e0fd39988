package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// The systems of a Comparison.
const (
	Muster     = "muster"
	Kubernetes = "kubernetes"
	Nomad      = "nomad"
)

// Comparison holds the results of systems that ran in turn on one machine.
type Comparison struct {
	Machine  string            `json:"machine"`
	Systems  []string          `json:"systems"`
	Versions map[string]string `json:"versions"`
	Results  []*Result         `json:"results"`
}

// Goal describes an important figure.
type Goal struct {
	// Title is the figure's heading in the chart, which omits figures without a title.
	Title string `json:"title,omitempty"`
	// Ratio is the minimum for the ratio to Kubernetes, and Limit the maximum for Muster's value. Zero means none.
	Ratio float64 `json:"targetRatio,omitempty"`
	Limit float64 `json:"targetLimit,omitempty"`
}

// Result is one figure. Its maps are indexed by system.
type Result struct {
	Name string `json:"name"`
	// Unit ends in "/s" if higher values are better.
	Unit string `json:"unit"`
	Goal
	Rounds  map[string][]float64 `json:"rounds"`
	Medians map[string]float64   `json:"medians"`
	// Ratios are above 1 if Muster's median is better than the peer's.
	Ratios map[string]float64 `json:"ratios,omitempty"`
}

func (r *Result) isRate() bool { return strings.HasSuffix(r.Unit, "/s") }

// Add records the value of one round.
func (c *Comparison) Add(system, name, unit string, value float64, goal Goal) {
	i := slices.IndexFunc(c.Results, func(r *Result) bool { return r.Name == name })
	if i < 0 {
		i = len(c.Results)
		c.Results = append(c.Results, &Result{Name: name, Unit: unit, Goal: goal, Rounds: map[string][]float64{}, Medians: map[string]float64{}})
	}
	r := c.Results[i]
	r.Rounds[system] = append(r.Rounds[system], value)
	sorted := slices.Sorted(slices.Values(r.Rounds[system]))
	r.Medians[system] = (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	r.Ratios = map[string]float64{}
	for peer, theirs := range r.Medians {
		switch ours := r.Medians[Muster]; {
		case peer == Muster || ours == 0 || theirs == 0:
		case r.isRate():
			r.Ratios[peer] = ours / theirs
		default:
			r.Ratios[peer] = theirs / ours
		}
	}
}

// Print prints the medians as a table.
func (c *Comparison) Print(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	line := func(name, unit, target string, cells func(system string) (value, ratio string)) {
		fmt.Fprintf(table, "%s\t%s\t", name, unit)
		for _, system := range c.Systems {
			value, ratio := cells(system)
			fmt.Fprint(table, value, "\t")
			if system != Muster {
				fmt.Fprint(table, ratio, "\t")
			}
		}
		fmt.Fprintln(table, target)
	}
	line("figure", "unit", "target", func(system string) (string, string) { return system, "ratio" })
	for _, r := range c.Results {
		line(r.Name, r.Unit, r.verdict(), func(system string) (string, string) { return cell(r.Medians, system), cell(r.Ratios, system) })
	}
	return table.Flush()
}

func (r *Result) verdict() string {
	outcome := map[bool]string{true: "met", false: "MISSED"}
	if ratio, ok := r.Ratios[Kubernetes]; ok && r.Ratio > 0 {
		return fmt.Sprintf("%g times Kubernetes: %s", r.Ratio, outcome[ratio >= r.Ratio])
	}
	if value, ok := r.Medians[Muster]; ok && r.Limit > 0 {
		return fmt.Sprintf("at most %g: %s", r.Limit, outcome[value <= r.Limit])
	}
	return ""
}

func cell(values map[string]float64, system string) string {
	if value, ok := values[system]; ok {
		return Number(value)
	}
	return "-"
}

// Number formats a value with at least three significant digits.
func Number(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}
