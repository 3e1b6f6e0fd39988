package volumeclient

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

// Print writes a table, followed by the reasons and problems, each of them once.
func (l *Listing) Print(out io.Writer) error {
	var text strings.Builder
	table := columns.NewWriter(&text)
	_, _ = fmt.Fprintln(table, "NAMESPACE\tPVC\tSTATUS\tNODE\tSIZE\tUSED\tSTANDBY\tLAST BACKUP")
	var remarks []string
	subjects := map[string][]string{}
	for _, v := range l.Volumes {
		name, used := cmp.Or(v.PVC, "pv/"+v.PersistentVolume), ""
		if v.UsedBytes != nil {
			used = bytesize.Format(*v.UsedBytes)
		}
		cells := []string{v.Namespace, name, v.Status, v.Node, bytesize.Format(v.SizeBytes), used, v.Standby.cell(), v.Backup.cell()}
		if v.MovingTo != "" {
			cells[3] += " -> " + v.MovingTo
		}
		for i, cell := range cells {
			cells[i] = cmp.Or(printable.Escape(cell), "-")
		}
		_, _ = fmt.Fprintln(table, strings.Join(cells, "\t"))
		if v.PVC != "" {
			name = v.Namespace + "/" + name
		}
		for _, remark := range []string{v.Problem, v.Backup.remark()} {
			if remark != "" {
				subjects[remark] = append(subjects[remark], name)
				if len(subjects[remark]) == 1 {
					remarks = append(remarks, remark)
				}
			}
		}
	}
	_ = table.Flush() // A strings.Builder does not fail.
	if len(remarks) > 0 {
		text.WriteString("\n")
	}
	for _, remark := range remarks {
		names := subjects[remark]
		if len(names) > 3 {
			names = []string{fmt.Sprintf("%s and %d more", names[0], len(names)-1)}
		}
		text.WriteString(printable.Escape(strings.Join(names, ", ")+": "+remark) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func age(t time.Time) string { return duration.HumanDuration(max(time.Since(t), 0)) }

func (s Standby) cell() string {
	var parts []string
	if s.Node != "" {
		parts = append(parts, s.Node)
	}
	if !s.Time.IsZero() {
		parts = append(parts, age(s.Time)+" old")
	}
	if s.Time.IsZero() || s.State == "Stale" {
		parts = append(parts, strings.ToLower(s.State))
	}
	if s.AutomaticFailover {
		parts = append(parts, "automatic")
	}
	return strings.Join(parts, ", ")
}

func (b Backup) cell() string {
	switch {
	case b.Time.IsZero():
		return strings.ToLower(b.State)
	case b.State == "Protected":
		return age(b.Time) + " ago"
	}
	return age(b.Time) + " ago, now " + strings.ToLower(b.State)
}

func (b Backup) remark() string {
	switch {
	case b.Reason == "":
		return ""
	case b.State == "Failed":
		return "The last backup failed: " + b.Reason
	}
	return "Not backed up: " + b.Reason
}
