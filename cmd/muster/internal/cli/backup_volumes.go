package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// printVolumeBackups summarizes the protected volumes, and lists all others.
func printVolumeBackups(out io.Writer, s *backupv1.GetStatusResponse) error {
	if len(s.GetVolumes()) == 0 {
		return nil
	}
	var size int64
	uncovered := slices.DeleteFunc(slices.Clone(s.GetVolumes()), func(v *backupv1.Volume) bool {
		if v.GetState() != backupv1.VolumeState_VOLUME_STATE_PROTECTED {
			return false
		}
		size += v.GetSize()
		return true
	})
	w := columns.NewWriter(out)
	if why := s.GetVolumesInactive(); why != "" {
		_, _ = fmt.Fprintf(w, "\nVolumes are unprotected: %s.\n", why)
	} else {
		_, _ = fmt.Fprintf(w, "\nVolumes backed up: %d of %d (%s).\n", len(s.GetVolumes())-len(uncovered), len(s.GetVolumes()), bytesize.Format(size))
	}
	if len(uncovered) > 0 {
		_, _ = fmt.Fprintln(w, "\nVOLUME\tSTATUS\tLAST BACKUP\tREASON")
	}
	for _, v := range uncovered {
		reason := v.GetReason()
		if reason != "" && reason == s.GetVolumesInactive() { // The summary has the reason.
			reason = "volume backups are inactive"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", backedUpName(v), volumeState(v), backupTime(v.GetTaken()), cmp.Or(reason, "-"))
	}
	for _, v := range s.GetVolumes() {
		if v.GetUnpaused() {
			printUnpaused(w, v)
		}
	}
	return w.Flush()
}

func printUnpaused(w io.Writer, v *backupv1.Volume) {
	_, _ = fmt.Fprintf(w, "\nThe backup of %s is not from one instant, because the volume changes too fast to be paused.\n", backedUpName(v))
	_, _ = fmt.Fprintln(w, "A database may not start from it. Add a pre_backup hook that writes a dump, or put the node's volumes on XFS or btrfs.")
	if id := v.GetConsistentSnapshot(); id != "" {
		_, _ = fmt.Fprintf(w, "The last consistent data is kept as the restic snapshot %.8s in %s.\n", id, printable.Escape(v.GetRepository()))
	}
}

// failedVolumes returns an error if a volume has failed. Its destination need not have a problem, as when the volume
// has lost its data since the last backup.
func failedVolumes(s *backupv1.GetStatusResponse) error {
	var names []string
	for _, v := range s.GetVolumes() {
		if v.GetState() == backupv1.VolumeState_VOLUME_STATE_FAILED {
			names = append(names, backedUpName(v))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the backups lack the current data of %s", strings.Join(names, ", "))
}

func backedUpName(v *backupv1.Volume) string {
	switch {
	case v.GetHostPath() != "":
		return printable.Escape(v.GetName())
	case v.GetClaim() != "":
		return v.GetNamespace() + "/" + v.GetClaim()
	}
	return "pv/" + v.GetName()
}

func volumeState(v *backupv1.Volume) string {
	return strings.ToLower(strings.TrimPrefix(v.GetState().String(), "VOLUME_STATE_"))
}
