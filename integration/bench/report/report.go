// Package report prints and saves benchmark results.
package report

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"
)

// Row is one figure, with at most one peer.
type Row struct {
	// Name of the figure, with its parameters: "put/members=3/callers=64".
	Name string `json:"name"`
	// Value measured, in Unit.
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// Peer is what the peer, or the target, has for the same figure in the same
	// unit; 0 when there is none.
	Peer float64 `json:"peer"`
	// Ratio is Value/Peer; 0 when there is no peer.
	Ratio float64 `json:"ratio"`
}

// New returns a row with its ratio.
func New(name string, value float64, unit string, peer float64) Row {
	r := Row{Name: name, Value: value, Unit: unit, Peer: peer}
	if peer != 0 {
		r.Ratio = value / peer
	}
	return r
}

// Quantile returns the q-quantile (0 to 1) of durations in milliseconds.
func Quantile(durations []time.Duration, q float64) float64 {
	if len(durations) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(durations))
	return float64(sorted[int(q*float64(len(sorted)-1)+0.5)]) / float64(time.Millisecond)
}

// Machine describes this machine's CPUs.
func Machine() string {
	model := runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo") // The architecture is the fallback.
	if match := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); match != nil {
		model = string(match[1])
	}
	return fmt.Sprintf("%d cores, %s", runtime.NumCPU(), model)
}

// Write prints rows as a table and stores them in dir/<suite>.json.
func Write(w io.Writer, dir, suite string, rows []Row) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "figure\tvalue\tunit\tpeer\tratio\t")
	for _, r := range rows {
		fmt.Fprintf(table, "%s\t%.4g\t%s\t%.4g\t%.2f\t\n", r.Name, r.Value, r.Unit, r.Peer, r.Ratio)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return Save(dir, suite, rows)
}

// Save stores results in dir/<suite>.json.
func Save(dir, suite string, results any) error {
	data, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, suite+".json"), append(data, '\n'), 0o644)
}
