//go:build long

package hosts_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// TestHosts checks each host with the real package, and prints the matrix.
func TestHosts(t *testing.T) {
	rows := make([]*cluster, len(hosts))
	t.Cleanup(func() { printMatrix(rows) })
	for i, h := range hosts {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			rows[i] = &cluster{} // for a row whose client does not boot
			rows[i] = newCluster(t, built+"/release")
			rows[i].check(t, h)
		})
	}
}

// printMatrix prints a column for each host that was selected. A dash is a step that was not reached.
func printMatrix(rows []*cluster) {
	var steps []string
	names, totals := []string{"STEP"}, []string{"total"}
	var selected []*cluster
	for i, c := range rows {
		if c == nil {
			continue
		}
		fmt.Printf("%s: %s\n", hosts[i].name, c.description)
		var total time.Duration
		for _, r := range c.results {
			total += r.took
			if !slices.Contains(steps, r.name) {
				steps = append(steps, r.name)
			}
		}
		selected, names, totals = append(selected, c), append(names, hosts[i].name), append(totals, total.Round(time.Second).String())
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, strings.Join(names, "\t"))
	for _, step := range steps {
		cells := []string{step}
		for _, c := range selected {
			cells = append(cells, c.outcome(step))
		}
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	fmt.Fprintln(table, strings.Join(totals, "\t"))
	table.Flush()
}

func (c *cluster) outcome(step string) string {
	i := slices.IndexFunc(c.results, func(r result) bool { return r.name == step })
	switch {
	case i < 0:
		return "-"
	case !c.results[i].passed:
		return "FAILED"
	}
	return "ok " + c.results[i].took.Round(time.Second).String()
}
