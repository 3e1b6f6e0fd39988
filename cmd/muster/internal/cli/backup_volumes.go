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
		name, reason := "pv/"+v.GetName(), v.GetReason()
		if v.GetClaim() != "" {
			name = v.GetNamespace() + "/" + v.GetClaim()
		}
		if v.GetHostPath() != "" {
			name = printable.Escape(v.GetName())
		}
		if reason != "" && reason == s.GetVolumesInactive() { // The summary has the reason.
			reason = "volume backups are inactive"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", name, volumeState(v), backupTime(v.GetTaken()), cmp.Or(reason, "-"))
	}
	return w.Flush()
}

func volumeState(v *backupv1.Volume) string {
	return strings.ToLower(strings.TrimPrefix(v.GetState().String(), "VOLUME_STATE_"))
}
