package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// readAccessFiles returns the access records next to a backup, at the destination of its volumes, and in the data
// directories that were renamed for the restore.
func readAccessFiles(ctx context.Context, from cmdline.BackupSourceFlags, file, dataDir string) (all []backup.AccessFile, unread error) {
	places := []storage.Config{from.Volumes(file)}
	from.VolumesFrom = ""
	places = append(places, from.Volumes(file))
	former, _ := filepath.Glob(filepath.Join(filepath.Clean(dataDir)+"*", backup.DefaultDirectory)) // An invalid pattern matches nothing.
	for _, dir := range former {
		places = append(places, storage.Config{Location: dir})
	}
	for _, config := range slices.CompactFunc(places, func(a, b storage.Config) bool { return a.Location == b.Location }) {
		place, err := storage.New(config)
		if err != nil {
			unread = errors.Join(unread, err)
			continue
		}
		files, err := backup.ReadAccessFiles(ctx, place)
		all = append(all, files...)
		unread = errors.Join(unread, err)
	}
	return all, unread
}

// printRevocations prints no empty line, because `muster machine init --restore` shows only what precedes the first.
func printRevocations(out io.Writer, r backup.Revocations) {
	var lines []string
	if !r.Until.IsZero() {
		lines = append(lines, "access that was taken away until "+r.Until.Format("2006-01-02 15:04:05 MST")+" is not restored")
	}
	for _, note := range r.Notes {
		lines = append(lines, "  "+note)
	}
	if r.Unknown != nil {
		lines = append(lines,
			"warning: all user tokens, passwords, sessions and invitations have ended, because the later revocations are unknown: "+
				strings.ReplaceAll(r.Unknown.Error(), "\n", "; "),
			"  Issue new tokens with `muster token user NAME`, or invite the users again in the dashboard.",
			"  Revoke again the roles and nodes that you revoked after the backup, or restore again with --volumes-from and the cluster's backup destination.")
	}
	for _, line := range lines {
		_, _ = fmt.Fprintln(out, printable.Escape(line))
	}
}
