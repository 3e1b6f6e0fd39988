package restore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// print shows what the restore brings back.
func (r *Restore) print() error {
	c := r.contents
	var nodes []string
	for _, node := range c.Nodes {
		nodes = append(nodes, node.Name)
	}
	w := columns.NewWriter(r.Out)
	for _, line := range [][2]string{
		{"Backup", r.url(r.name)},
		{"Taken", fmt.Sprintf("%s (%s ago)", instant.Format(c.Time.Local()), duration.HumanDuration(time.Since(c.Time)))},
		{"Cluster", fmt.Sprintf("%s (%s), with %d objects", r.originalName(), backup.ShortID(c.Cluster), c.Objects())},
		{"Version", fmt.Sprintf("%s, at feature level %d", cmp.Or(c.Version, "unknown"), c.Level)},
		{"Nodes", cmp.Or(list(nodes), "none")},
	} {
		_, _ = fmt.Fprintf(w, "%s:\t%s\n", line[0], printable.Escape(line[1]))
	}
	if len(c.Volumes) > 0 {
		_, _ = fmt.Fprintln(w, "\nDATA\tSIZE\tBACKED UP")
	}
	for _, v := range c.Volumes {
		_, _ = fmt.Fprintf(w, "%s\t%s\n", printable.Escape(v.Title()), r.describeVolume(v))
	}
	_, _ = fmt.Fprintln(w)
	return w.Flush()
}

func (r *Restore) describeVolume(v backup.Volume) string {
	switch {
	case v.Snapshot == "":
		return "-\tnever"
	case slices.Contains(r.missing, v):
		return "-\tnot found in " + r.data.Location
	}
	text := bytesize.Format(v.Size) + "\t" + instant.Format(v.Taken.Local())
	if v.Error != "" {
		text += "; a later attempt failed"
	}
	if v.HostPath != "" {
		text += "; restore it afterwards with `muster restore`"
	}
	return text
}

// printResult says what is back. idle names the volumes that wait for a pod.
func (r *Restore) printResult(idle []string) {
	_, _ = fmt.Fprintf(r.Out, "The cluster is restored from the backup of %s.\n", instant.Format(r.contents.Time.Local()))
	if len(idle) > 0 {
		_, _ = fmt.Fprintf(r.Out, "These volumes get their data when a pod uses them, so keep the old backups: %s.\n", list(idle))
	}
	if len(r.missing) > 0 {
		r.warn("the backup lacks the data of %s, so the pods that need that data do not start: see `muster status`", titles(r.missing))
	}
}
