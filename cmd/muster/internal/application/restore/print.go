package restore

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// maxListed is the number of PVCs that a row names.
const maxListed = 3

// PrintMoments writes the table of a target's restore points.
func PrintMoments(out io.Writer, t *recoveryv1.Timeline, now time.Time) error {
	if len(t.GetMoments()) == 0 {
		_, err := fmt.Fprintf(out, "No restore points found for %s.\n", printable.Escape(title(t.GetTarget())))
		return err
	}
	table := columns.NewWriter(out)
	row(table, "ID", "TIME", "AGE", "REVISION", "PVCS", "SIZE", "DESCRIPTION")
	for _, m := range t.GetMoments() {
		var revision, taken, age string
		if m.GetRevision() != 0 {
			revision = strconv.Itoa(int(m.GetRevision()))
		}
		if m.GetTime() != nil {
			taken = localTime(m.GetTime().AsTime())
			age = ageOf(m, now)
		}
		row(table, m.GetId(), taken, age, revision, claimsOf(m), sizeOf(m), describe(m))
	}
	return table.Flush()
}

// PrintApplications writes one row for each application that has a restore point.
func PrintApplications(out io.Writer, timelines []*recoveryv1.Timeline, now time.Time) error {
	table := columns.NewWriter(out)
	row(table, "NAMESPACE", "APPLICATION", "STATUS", "RESTORE POINTS", "NEWEST")
	for _, t := range timelines {
		state, newest := "Deployed", ""
		if t.GetDeleted() {
			state = "Deleted"
		}
		if all := t.GetMoments(); len(all) > 0 && all[0].GetTime() != nil {
			newest = ageOf(all[0], now) + " ago: " + all[0].GetDescription()
		}
		row(table, t.GetTarget().GetNamespace(), t.GetTarget().GetName(), state, strconv.Itoa(len(t.GetMoments())), newest)
	}
	return table.Flush()
}

func row(out io.Writer, cells ...string) {
	for i, cell := range cells {
		cells[i] = cmp.Or(printable.Escape(cell), "-")
	}
	_, _ = fmt.Fprintln(out, strings.Join(cells, "\t"))
}

func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

func ageOf(m *recoveryv1.Moment, now time.Time) string {
	return duration.HumanDuration(max(now.Sub(m.GetTime().AsTime()), 0))
}

func claimsOf(m *recoveryv1.Moment) string {
	var names []string
	for _, p := range m.GetPoints() {
		names = append(names, p.GetClaim())
	}
	if len(names) > maxListed {
		return fmt.Sprintf("%s +%d", strings.Join(names[:maxListed], ","), len(names)-maxListed)
	}
	return strings.Join(names, ",")
}

func sizeOf(m *recoveryv1.Moment) string {
	var total int64
	isEmpty := len(m.GetPoints()) > 0
	for _, p := range m.GetPoints() {
		total += p.GetBytes()
		isEmpty = isEmpty && p.GetEmpty()
	}
	switch {
	case isEmpty:
		return "empty"
	case total == 0:
		return ""
	}
	return bytesize.Format(total)
}

func describe(m *recoveryv1.Moment) string {
	text := m.GetDescription()
	if m.GetInconsistent() {
		text += " (not from one instant)"
	}
	if m.GetUnavailable() != "" {
		text += ". " + m.GetUnavailable()
	}
	return text
}
