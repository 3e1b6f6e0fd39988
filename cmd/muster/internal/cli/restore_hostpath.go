package cli

import (
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/application/restore"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

func isHostPath(argument string) bool {
	return strings.HasPrefix(argument, "/") || strings.Contains(argument, ":/")
}

// splitHostPath reads [NODE:]/PATH.
func splitHostPath(argument string) (node, dir string, err error) {
	if !strings.HasPrefix(argument, "/") {
		node, argument, _ = strings.Cut(argument, ":")
	}
	dir, err = hostPathArgument(argument)
	return node, dir, err
}

// restoreHostPath needs no confirmation, because a node overwrites no files.
func (f *restoreFlags) restoreHostPath(c *cobra.Command, argument string) (err error) {
	request := &volumev1.RestoreHostPathRequest{}
	if request.Node, request.Path, err = splitHostPath(argument); err != nil {
		return err
	}
	switch {
	case f.as != "" && !isHostPath(f.as):
		return cmdline.UsageError(errors.New("--as must be [NODE:]/PATH for a directory"))
	case !f.list && (f.confirm.DryRun || f.timeout != 0 || !f.output.IsTable()), f.namespace != "":
		return cmdline.UsageError(errors.New("--dry-run, --namespace, --output and --timeout do not apply to the restore of a directory"))
	case f.as != "":
		if request.TargetNode, request.TargetPath, err = splitHostPath(f.as); err != nil {
			return err
		}
	}
	if !f.list && f.at == "" {
		return restoreHostPath(c, &f.access, request)
	}
	timeline, gaps, err := f.backupsOf(c, request.GetPath())
	if err != nil {
		return err
	}
	printGaps(c, gaps, f.list)
	if f.list {
		return f.output.Print(c.OutOrStdout(), timeline, func(out io.Writer) error { return restore.PrintMoments(out, timeline, time.Now()) })
	}
	at := f.selection()
	at.Gaps = gaps
	moment, err := restore.Choose(timeline, at)
	if err != nil {
		return err
	}
	request.Backup = moment.GetId()
	return restoreHostPath(c, &f.access, request)
}

// backupsOf returns all backups as the restore points of a directory. The server says if a backup lacks the directory.
func (f *restoreFlags) backupsOf(c *cobra.Command, dir string) (*recoveryv1.Timeline, []*recoveryv1.Gap, error) {
	_, client, err := f.access.Connect()
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	service := backupv1.NewBackupServiceClient(client.Conn())
	status, err := backupclient.Call(c.Context(), "list backups", service.GetStatus, &backupv1.GetStatusRequest{Check: true})
	if err != nil {
		return nil, nil, err
	}
	files, err := backupclient.FromStatus(status)
	if err != nil {
		return nil, nil, err
	}
	moments, gaps, err := restore.BackupsBeforeUpdates(c.Context(), client)
	if err != nil {
		return nil, nil, err
	}
	for _, file := range slices.DeleteFunc(files, func(e backupclient.Entry) bool { return e.Volumes == 0 }) {
		moments = append(moments, &recoveryv1.Moment{
			Id: path.Base(file.File), Time: timestamppb.New(file.Taken), Occasion: recoveryv1.Occasion_OCCASION_BACKUP,
			Description: "Backup, which may lack the directory",
		})
	}
	slices.SortFunc(moments, func(a, b *recoveryv1.Moment) int { return b.GetTime().AsTime().Compare(a.GetTime().AsTime()) })
	return &recoveryv1.Timeline{Target: &recoveryv1.Target{Kind: restore.Directory, Name: dir}, Deleted: true, Moments: moments}, gaps, nil
}
