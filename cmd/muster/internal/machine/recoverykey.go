package machine

import (
	"context"
	"fmt"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// saveRecoveryKey saves a new cluster's recovery key alongside the kubeconfig, and says where. The cluster is usable
// without that file, so a failure is only a warning.
func (r *run) saveRecoveryKey(ctx context.Context) (advice string) {
	path, err := backupclient.FetchKeys(ctx, backupv1.NewBackupServiceClient(r.client.Conn()), r.kubeconfigPath)
	if err != nil {
		r.warn(fmt.Sprintf("the recovery key was not saved, so run `muster backup key`: %v", err))
		return ""
	}
	return backupclient.KeySaved(path) + "\n"
}
