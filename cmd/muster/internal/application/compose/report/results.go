package report

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/musterhq/muster/internal/text/printable"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

// Result is Changes, Endpoints or Trash.
type Result interface {
	// Lines returns the result as text for a terminal.
	Lines() string
}

// Changes are the steps of a dry run.
type Changes []*projectv1.Change

// Add appends a step without a diff.
func (c *Changes) Add(verb, format string, args ...any) {
	*c = append(*c, &projectv1.Change{Verb: verb, Subject: fmt.Sprintf(format, args...)})
}

// Lines implements Result.
func (c Changes) Lines() string {
	var text strings.Builder
	for _, change := range c {
		fmt.Fprintf(&text, "Would %s %s\n%s", change.Verb, printable.Escape(change.Subject), change.Diff)
	}
	return cmp.Or(text.String(), "No changes\n")
}

// Endpoints are the URLs of the services that have started.
type Endpoints []*projectv1.Endpoint

// Lines implements Result.
func (all Endpoints) Lines() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, e := range all {
		_, _ = fmt.Fprintln(table, strings.TrimSpace(e.Service+"\t"+e.Url+"\t"+e.Note))
	}
	_ = table.Flush() // A Builder does not fail.
	return text.String()
}

// Trash has the deleted PVCs whose data can be restored.
type Trash struct {
	Project, Namespace string
	Claims             []string
}

// Lines implements Result.
func (t Trash) Lines() string {
	return fmt.Sprintf("The data of %s is in the trash. To bring it back, run: muster restore %s -n %s\n",
		strings.Join(t.Claims, ", "), t.Project, t.Namespace)
}
