package restore

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

const setupAdvice = "To use another destination or other credentials, run `muster backup setup DESTINATION`"

// ensureDestination gives a cluster without a destination the bucket that it was restored from.
func (r *Restore) ensureDestination(ctx context.Context, client *sdk.Client) error {
	has, err := hasDestination(ctx, client)
	switch {
	case err != nil || has || r.Rehearsal:
		return err
	case !storage.IsS3(r.data.Location):
		r.warn("the restored cluster has no backup destination, so its volumes are unprotected: run `muster backup setup DESTINATION`")
		return nil
	}
	return r.storeDestination(ctx, client)
}

// storeDestination makes the bucket that the cluster was restored from its destination.
func (r *Restore) storeDestination(ctx context.Context, client *sdk.Client) error {
	r.say("storing %s as the cluster's backup destination", r.data.Location)
	response, err := backupclient.Configure(ctx, backupv1.NewBackupServiceClient(client.Conn()), r.data, false)
	if err != nil {
		return fmt.Errorf("the restored cluster has no working backup destination: %w\n%s", err, setupAdvice)
	}
	for _, warning := range response.GetWarnings() {
		r.warn("%s", printable.Escape(warning))
	}
	return nil
}

// hasDestination reports whether an administrator or a server's file has chosen a destination.
func hasDestination(ctx context.Context, client *sdk.Client) (bool, error) {
	var objects [2]settings.Objects
	for i, name := range []string{settings.Name, settings.FilesName} {
		configMap, err := sdk.Get[*corev1.ConfigMap](ctx, client, settings.Namespace, name)
		if err == nil {
			objects[i].ConfigMap = configMap
		} else if !apierrors.IsNotFound(err) {
			return false, fmt.Errorf("read the cluster's settings: %w", err)
		}
	}
	stored := settings.Read(objects[0], objects[1])
	has := stored.Set[settings.BackupTo] != "" || stored.Copied[settings.BackupTo] != ""
	for _, server := range stored.Servers {
		has = has || server.Flags[settings.BackupTo] != ""
	}
	return has, nil
}

// backUp takes the restored cluster's first backup. It reports whether the cluster's destination is the one that has
// the volumes' old data.
func (r *Restore) backUp(ctx context.Context, client *sdk.Client) (usesSource bool, err error) {
	if r.Rehearsal {
		_, _ = fmt.Fprintln(r.Out, "This test copy has neither the original's backup destination nor its alert receivers.")
		return false, nil
	}
	service := backupv1.NewBackupServiceClient(client.Conn())
	status, err := backupclient.Now(ctx, service, r.Out, r.Progress)
	usesSource = slices.ContainsFunc(status.GetPlaces(), func(p *backupv1.Place) bool { return p.GetLocation() == r.sourceLocation() })
	if err != nil && usesSource && storage.IsS3(r.data.Location) {
		r.say("the backup with the restored settings failed, so the cluster gets this command's S3 settings: %v", err)
		if err := r.storeDestination(ctx, client); err != nil {
			return false, err
		}
		_, err = backupclient.Now(ctx, service, r.Out, r.Progress)
	}
	if err != nil {
		return false, fmt.Errorf("the cluster is restored, but its first backup failed: %w\n%s", err, setupAdvice)
	}
	return usesSource && storage.IsS3(r.data.Location), nil
}

// sourceLocation returns the location of the volumes' data, spelled as in the backup status.
func (r *Restore) sourceLocation() string {
	place, err := storage.New(r.data)
	if err != nil {
		return r.data.Location
	}
	return place.Location()
}
