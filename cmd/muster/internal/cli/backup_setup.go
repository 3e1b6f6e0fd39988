package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/text/printable"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// setupReceiver is the name of the receiver that backup setup adds.
const setupReceiver = "default"

// backupSetup is one run of muster backup setup.
type backupSetup struct {
	access          accessFlags
	bucket          cmdline.BucketFlags
	alerts, keyFile string

	to storage.Config
	// receiver is nil without --alerts.
	receiver *alertsv1.AddReceiverRequest
}

func newBackupSetup() *cobra.Command {
	s := &backupSetup{}
	c := &cobra.Command{
		Use:        "setup DESTINATION",
		SuggestFor: []string{"configure", "enable", "init"},
		Short:      "Set up backups to S3 or a network share, and alerts",
		Long: `Send the cluster's backups to DESTINATION: s3://BUCKET/PREFIX, or a directory on the
servers. Backups then include local volumes, host paths and the built-in registry.

Each server tests the destination. The command then saves the recovery key, adds the
receiver of alerts, stores the destination in the cluster's settings, and takes the first
backup. No server restarts, and servers that join later use the destination too.

Repeat the command to change the destination, the credentials or the receiver. The backups
in a former destination stay there.

` + cmdline.AboutBucket,
		Example: `  muster backup setup s3://backups/prod --backup-s3-region eu-central-1 --alerts https://ntfy.sh/TOPIC
  muster backup setup s3://backups/prod --backup-s3-endpoint https://s3.example.com
  muster backup setup /mnt/backups`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := s.readInput(c, args[0]); err != nil {
				return err
			}
			access, client, err := s.access.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			return s.run(c, client.Conn(), access.File)
		},
	}
	s.access.Add(c)
	s.bucket.Add(c)
	c.Flags().StringVar(&s.alerts, "alerts", "",
		"also send the cluster's alerts to this `URL`, as muster alerts add does; - reads the URL from standard input")
	c.Flags().StringVar(&s.keyFile, "key-file", "", "`FILE` to save the recovery key in (default: muster-CLUSTER_ID-recovery.key alongside your kubeconfig, or in ~/.kube)")
	return c
}

// readInput reads everything that needs no cluster.
func (s *backupSetup) readInput(c *cobra.Command, location string) (err error) {
	switch {
	case s.keyFile == "-":
		return cmdline.UsageError(errors.New("--key-file must be a file: to print the key, run `muster backup key -`"))
	case s.alerts == "" && c.Flags().Changed("alerts"):
		return cmdline.UsageError(errors.New("--alerts is empty: give the receiver's URL, or omit the flag"))
	}
	s.to, err = s.bucket.Resolve(c, location)
	if err != nil || s.alerts == "" {
		return err
	}
	s.receiver = &alertsv1.AddReceiverRequest{Replace: true}
	return completeReceiver(c, s.receiver, []string{setupReceiver, s.alerts}, "")
}

// run stores the destination last, so that no backup goes there before its key is saved.
func (s *backupSetup) run(c *cobra.Command, conn grpc.ClientConnInterface, kubeconfig string) error {
	client := backupv1.NewBackupServiceClient(conn)
	keys, err := backupclient.Call(c.Context(), "fetch recovery key", client.GetKey, &backupv1.GetKeyRequest{})
	if err != nil {
		return err
	}
	if s.keyFile == "" {
		s.keyFile, err = backupclient.DefaultKeyFile(kubeconfig, keys)
	}
	if err != nil {
		return err
	}
	if err := backupclient.CheckKeyFile(s.keyFile, keys); err != nil {
		return fmt.Errorf("--key-file: %w", err)
	}
	_, _ = fmt.Fprintf(cmdline.Progress(c), "Testing %s from the servers.\n", s.to.Location)
	tested, err := backupclient.Configure(c.Context(), client, s.to, true)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	_, _ = fmt.Fprint(c.OutOrStdout(), backupclient.DescribeIncluded(tested.GetHostPaths()))
	if err := backupclient.SaveKeys(c.Context(), client, s.keyFile, keys); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(c.OutOrStdout(), "Saved the recovery key in %s.\n", s.keyFile)
	added, err := s.addReceiver(c, alertsv1.NewAlertServiceClient(conn))
	if err != nil {
		return fmt.Errorf("%w\nThe destination was not stored. For a receiver that needs options, omit --alerts, and use `muster alerts add`", err)
	}
	if err := s.store(c, client); err != nil {
		return err
	}
	if err := takeBackup(c, client); err != nil {
		return fmt.Errorf("%w\nThe destination is stored. Fix the cause, and run `muster backup now`", err)
	}
	_, _ = fmt.Fprintf(c.OutOrStdout(), "\nBackups are set up. Store a copy of %s away from this computer and the servers, such as in a password manager: "+
		"a restore needs that key.\n", s.keyFile)
	recommendHeartbeat(c, added)
	return nil
}

func (s *backupSetup) addReceiver(c *cobra.Command, service alertsv1.AlertServiceClient) (added *alertsv1.AddReceiverResponse, err error) {
	if s.receiver != nil {
		ctx, cancel := context.WithTimeout(c.Context(), deliveryTimeout)
		defer cancel()
		added, err = addReceiver(ctx, c, service, s.receiver)
	}
	if err != nil {
		return nil, errors.New(printable.Escape(grpccall.Wrap("add receiver", err).Error()))
	}
	return added, nil
}

func (s *backupSetup) store(c *cobra.Command, client backupv1.BackupServiceClient) error {
	stored, err := backupclient.Configure(c.Context(), client, s.to, false)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(c.OutOrStdout(), "Stored the destination %s, which passed the test on %s.\n", s.to.Location, strings.Join(stored.GetTested(), ", "))
	for _, previous := range stored.GetPrevious() {
		_, _ = fmt.Fprintf(c.OutOrStdout(), "The backups in %s stay there until you delete them.\n", previous)
	}
	for _, warning := range stored.GetWarnings() {
		c.Root().PrintErrln("warning: " + warning)
	}
	return nil
}
