package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

func newBackup() *cobra.Command {
	c := withDefault(newBackupStatus, &cobra.Command{
		Use:        "backup",
		SuggestFor: []string{"restore", "snapshot", "etcd-snapshot"},
		Short:      "Set up, take, list and restore backups",
		Long: `By default, the servers back up the cluster every hour and keep backups for a month. Each
server writes to its own disk until you choose a destination with muster backup setup.
Every backup is verified by a test restore before an older backup is deleted.

A backup contains all objects, the CA and the cluster's other keys. With a
destination, it also contains the data of local volumes and host paths, and the
images of the built-in registry.

Backups are encrypted with the cluster's recovery key. Fetch the key once, and store
it somewhere that survives the loss of all servers.`,
		Example: `  # Back up to S3, and save the recovery key
  muster backup setup s3://backups/prod --backup-s3-region eu-central-1

  # Check that backups are current and restorable
  muster backup status

  # Take a backup before a risky change
  muster backup now

  # Restore one application, or the whole cluster
  muster restore shop --at "2 hours ago"
  muster backup restore-cluster FILE`,
	})
	c.AddCommand(newBackupSetup(), newBackupList(), newBackupNow(), newBackupSave(), newBackupInspect(), newBackupKey(), newBackupRestore(), newBackupHostPath())
	return c
}

// backups connects and runs do against BackupService.
func (f *accessFlags) backups(do func(backupv1.BackupServiceClient) error) error {
	_, client, err := f.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	return do(backupv1.NewBackupServiceClient(client.Conn()))
}

func (f *accessFlags) backupStatus(ctx context.Context, volumes bool) (s *backupv1.GetStatusResponse, err error) {
	err = f.backups(func(client backupv1.BackupServiceClient) error {
		s, err = backupclient.Call(ctx, "get backup status", client.GetStatus, &backupv1.GetStatusRequest{Volumes: volumes, HostPaths: volumes, Check: true})
		return err
	})
	return s, err
}

func newBackupStatus() *cobra.Command {
	var flags accessFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether backups are current and restorable",
		Long: `Show, for each backup destination, the time of the last backup, the result of its test
restore, and the time of the next backup. List every volume and host path that the
backups do not cover, and why, including the PVCs that wait for a restore. With -o json,
the output includes all volumes and host paths.

The command exits with status 1 if a backup of the cluster failed, if a volume has the
status failed, or if a backup failed its test restore or is overdue.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := flags.backupStatus(c.Context(), true)
			if err != nil {
				return err
			}
			if err := output.Print(c.OutOrStdout(), s, func(out io.Writer) error { return printBackups(out, s) }); err != nil {
				return err
			}
			warnIfKeyNotFetched(c, s)
			warnOfFallbacks(c, s)
			return cmp.Or(backupProblems(s), failedVolumes(s))
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func printBackups(out io.Writer, s *backupv1.GetStatusResponse) error {
	if s.GetInactive() != "" {
		_, err := fmt.Fprintf(out, "Backups are inactive: %s.\n", s.GetInactive())
		return err
	}
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "DESTINATION\tSTATUS\tLAST\tTEST RESTORE\tNEXT\tEVERY\tKEPT")
	for _, p := range s.GetPlaces() {
		var last *backupv1.File
		state, next, every := "waiting", backupTime(p.GetNext()), "on request"
		if len(p.GetFiles()) > 0 {
			last, state = p.GetFiles()[0], "ok"
		}
		if p.GetFallback() != "" {
			state = "fallback"
		}
		if p.GetProblem() != "" {
			state = "failing"
		}
		if p.GetRunning() != "" {
			next = "running on " + p.GetRunning()
		}
		if p.GetProgress() != "" {
			next += ": " + p.GetProgress()
		}
		if d := p.GetEvery().AsDuration(); d > 0 {
			every = strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
		}
		kept := fmt.Sprintf("%d of %d", len(p.GetFiles()), p.GetKeep())
		if p.GetByAge() {
			kept = fmt.Sprintf("%d by age", len(p.GetFiles()))
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", p.GetName(), state, backupTime(last.GetTaken()), backupclient.TestRestoreResult(last), next, every, kept)
	}
	if s.GetKeyFetched() != nil {
		_, _ = fmt.Fprintf(w, "\nThe recovery key is %s, last fetched %s.\n", s.GetKeyId(), backupTime(s.GetKeyFetched()))
	}
	return errors.Join(w.Flush(), printVolumeBackups(out, s))
}

func backupTime(t *timestamppb.Timestamp) string {
	if t == nil {
		return "-"
	}
	return instant.Format(t.AsTime().Local())
}

func warnIfKeyNotFetched(c *cobra.Command, s *backupv1.GetStatusResponse) {
	if s.GetInactive() == "" && s.GetKeyFetched() == nil {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "warning: "+backup.Reminder)
	}
}

func warnOfFallbacks(c *cobra.Command, s *backupv1.GetStatusResponse) {
	for _, p := range s.GetPlaces() {
		if p.GetFallback() != "" && p.GetFallback() != p.GetProblem() {
			c.PrintErrf("warning: %s: %s\n", p.GetName(), p.GetFallback())
		}
	}
}

func backupProblems(s *backupv1.GetStatusResponse) (err error) {
	for _, p := range s.GetPlaces() {
		if p.GetProblem() != "" {
			err = errors.Join(err, fmt.Errorf("%s: %s", p.GetName(), p.GetProblem()))
		}
	}
	return err
}

func newBackupList() *cobra.Command {
	var flags accessFlags
	var bucket cmdline.BucketFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list [DIRECTORY | s3://BUCKET/PREFIX]",
		Short: "List backups",
		Long: `List backups, newest first.

Without an argument, the command lists the files that the servers found after their
last backup. With a directory or an S3 bucket, it lists the backups of any cluster in
that location, and does not need a running cluster.

` + cmdline.AboutBucket + `

You can pass any listed FILE to ` + "`muster backup inspect`" + ` or
` + "`muster backup restore-cluster`" + `.`,
		Example: `  muster backup list
  muster backup list s3://backups/prod --backup-s3-endpoint https://s3.example.com \
      --backup-s3-credentials-file s3.credentials`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			var listed []backupclient.Entry
			if len(args) == 1 {
				listed, err = listDestination(c, &bucket, args[0])
			} else if err = bucket.CheckUnused(); err == nil {
				listed, err = flags.listBackups(c.Context())
			}
			if err != nil {
				return err
			}
			return output.Print(c.OutOrStdout(), listed, func(out io.Writer) error { return printBackupFiles(out, listed) })
		},
	}
	flags.Add(c)
	bucket.Add(c)
	output.Add(c)
	return c
}

func listDestination(c *cobra.Command, bucket *cmdline.BucketFlags, location string) ([]backupclient.Entry, error) {
	if storage.IsS3(location) {
		if _, err := bucket.Resolve(c, location); err != nil {
			return nil, err
		}
	}
	return bucket.List(c.Context(), location)
}

func (f *accessFlags) listBackups(ctx context.Context) ([]backupclient.Entry, error) {
	s, err := f.backupStatus(ctx, false)
	if err != nil {
		return nil, err
	}
	return backupclient.FromStatus(s)
}

func printBackupFiles(out io.Writer, listed []backupclient.Entry) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "TAKEN\tSERVER\tSIZE\tVOLUMES\tTEST RESTORE\tFILE")
	for _, f := range listed {
		volumes := "-"
		if f.Volumes > 0 {
			volumes = fmt.Sprintf("%d (%s)", f.Volumes, bytesize.Format(f.VolumesSize))
		}
		if f.VolumesFailed > 0 {
			volumes = fmt.Sprintf("incomplete: %d failed", f.VolumesFailed)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", backupTime(timestamppb.New(f.Taken)), cmp.Or(f.Server, "-"), bytesize.Format(f.Size), volumes, f.Trial, f.File)
	}
	return w.Flush()
}
