package catalog

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

// changesPerRevision limits the rows of one revision. JSON has all changes.
const changesPerRevision = 10

// PrintList writes one row for each application.
func PrintList(out io.Writer, all []Application) error {
	w := columns.NewWriter(out)
	row(w, "NAME", "NAMESPACE", "KIND", "OWNER", "REVISION", "TIME", "OUTCOME")
	for _, a := range all {
		newest := a.Revisions[0]
		row(w, a.Name, a.Namespace, string(a.Kind), describeOwner(a.Owner), strconv.Itoa(newest.Number), timeOf(newest), outcomeOf(newest))
	}
	return w.Flush()
}

// Print writes the application's revisions with their changes, and how the cluster differs from the newest.
func (a Application) Print(out io.Writer) error {
	w := columns.NewWriter(out)
	row(w, "REVISION", "TIME", "AUTHOR", "ORIGIN", "OUTCOME", "CHANGES")
	for _, r := range a.Revisions {
		cells := []string{strconv.Itoa(r.Number), timeOf(r), cmp.Or(r.Author, "-"), r.Origin(), outcomeOf(r)}
		for _, change := range describeChanges(r.Changes) {
			row(w, append(cells, change)...)
			cells = make([]string, len(cells))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	var err error
	switch {
	case a.Unrecorded:
		_, err = fmt.Fprintln(out, "\nAn older client has deployed the application after its newest revision.")
	case len(a.Drift) > 0:
		_, err = fmt.Fprintf(out, "\nThe cluster has drifted from the newest revision: %s.\n", printable.Escape(strings.Join(a.Drift, ", ")))
	}
	return err
}

func describeChanges(changes []application.Change) (lines []string) {
	for i, change := range changes {
		if i == changesPerRevision {
			return append(lines, fmt.Sprintf("%d more: see --output yaml", len(changes)-i))
		}
		lines = append(lines, change.String())
	}
	if len(lines) == 0 {
		return []string{"-"}
	}
	return lines
}

func describeOwner(o application.Owner) string {
	switch {
	case o.Client != application.Git:
		return string(o.Client)
	case o.Path == ".":
		return o.String()
	}
	return o.String() + ", " + o.Path
}

func timeOf(r application.Revision) string { return r.Time.Local().Format(time.DateTime) }

func outcomeOf(r application.Revision) string { return cmp.Or(string(r.Outcome), "Unfinished") }

// row escapes its cells, because every editor of a namespace can write its records.
func row(w io.Writer, cells ...string) {
	for i, cell := range cells {
		cells[i] = printable.Escape(cell)
	}
	_, _ = fmt.Fprintln(w, strings.Join(cells, "\t"))
}
