package backupclient

import (
	"context"
	"errors"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// configureTimeout exceeds the time that the servers may take for their tests and for the switch.
const configureTimeout = 4 * time.Minute

// Configure makes the servers test a destination, and then store it unless dryRun is set. The destination must have the
// content of its files, not their paths.
func Configure(ctx context.Context, client backupv1.BackupServiceClient, to storage.Config, dryRun bool) (*backupv1.ConfigureResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, configureTimeout)
	defer cancel()
	response, err := client.Configure(ctx, &backupv1.ConfigureRequest{DryRun: dryRun, Destination: &backupv1.Destination{
		Location:        to.Location,
		Endpoint:        to.S3.Endpoint,
		Region:          to.S3.Region,
		Addressing:      to.S3.Addressing,
		Credentials:     to.S3.Credentials,
		CredentialChain: to.S3.CredentialChain,
		Ca:              to.S3.CA,
	}})
	if err == nil {
		return response, nil
	}
	return nil, errors.New(printable.Escape(grpccall.Wrap("set up backups", err).Error())) // It may quote an S3 server.
}
