package host

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
)

const aboutRestoreCluster = `Create the data directory of a new cluster's first server from a backup. The data
directory must be empty or not exist. To restore onto new machines from your laptop, use
` + "`muster machine init --restore`" + `, which runs this command for you.

` + cmdline.AboutBackupSource + `

By default, the restored cluster gets a new ID, CA and keys. It rejects any surviving
server of the old cluster, which therefore cannot overwrite the restored data. As a
result:

  * kubectl needs the new kubeconfig in the data directory. Tokens from
    ` + "`muster token user`" + ` stay valid, unless they were revoked.
  * Additional servers must join with a new token and an empty data directory.
  * Each node needs a new token: restart its agent with --join TOKEN on its existing
    data directory. Its pods keep running with their addresses and volumes, except
    for pods created after the backup. Do this within an hour, or the node is
    considered lost and its pods are evicted.
  * The node of ` + "`muster start`" + ` rejoins automatically if its data still exists.
    Restore into DIR/server, where DIR is that command's data directory.

A volume keeps its data on the node that has it, even if the volume has moved since the
backup. If no node has the data, the volume gets it from the backup. Pods wait for their
data. The volumes of a Node that you delete are restored on other nodes. If no old
machine returns, use --new-machines. The command names the volumes whose data the backup
lacks. With --new-machines, it then fails after it has restored everything else, unless
those volumes are excluded from backups. If the backup includes volumes, the images of the
built-in registry are restored. Host paths are not: their pods wait until the data is in
place, for example from ` + "`muster restore /PATH`" + `.

What was revoked after the backup stays revoked: tokens, nodes and roles. The command
reads that from the servers' access records, which it looks for next to FILE, in
--volumes-from, and in the server's old data. Without a current record, it ends all user
tokens, passwords, sessions and invitations.

The cluster keeps the recovery key of an encrypted backup. After a security breach, run
` + "`muster rotate recovery-key FILE`" + `.

The cluster keeps its CIDRs and DNS domain, and objects keep their resourceVersion.
New resource versions start far ahead of any that a client has seen, so old watches
get 410 Gone and list again.

With --keep-identity, the cluster keeps the CA and keys from an encrypted backup, so
kubeconfigs, tokens and nodes continue to work. Stop all servers of the old cluster
first. An old server that reaches the restored server stops permanently, but servers
that cannot reach it would keep controlling the same nodes. Do not use --keep-identity
for a test copy, or after a security breach. It is rejected if the CA or the signing key
has been rotated since the backup.`

func newBackupRestoreCluster() *cobra.Command {
	var identity server.Identity
	var from cmdline.BackupSourceFlags
	var keep, newMachines, rehearsal bool
	c := &cobra.Command{
		Use:   "restore-cluster FILE",
		Short: "Restore a whole cluster from a backup, as a new first server",
		Long:  aboutRestoreCluster,
		Example: `  muster backup restore-cluster monday.snap --data-dir /var/lib/muster/server --advertise-address 10.0.0.1
  muster server --data-dir /var/lib/muster/server --advertise-address 10.0.0.1`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return from.Read(c, args[0], identity.DataDir, identity.KeyFiles, func(source backup.Source) error {
				source.Rehearsal = rehearsal
				source.AccessFiles, source.AccessError = readAccessFiles(c.Context(), from, args[0], identity.DataDir)
				data := apiserver.ClusterRestore{From: from.Volumes(args[0]), NewMachines: newMachines, Out: c.OutOrStdout()}
				return restoreCluster(c.Context(), &identity, source, keep, data)
			})
		},
	}
	addIdentityFlags(c, &identity)
	addKeyFile(c, &identity.KeyFiles)
	from.Add(c)
	c.Flags().BoolVar(&keep, "keep-identity", false, "keep the old cluster's CA and keys, so that kubeconfigs, tokens and nodes continue to work")
	c.Flags().BoolVar(&newMachines, "new-machines", false, "delete all Nodes in the backup, so that their pods and volumes are restored on the machines that join")
	c.Flags().StringVar(&from.VolumesFrom, "volumes-from", "", "backup `DESTINATION` with the volume data: a directory, or s3://BUCKET/PREFIX (default: where FILE is)")
	c.Flags().BoolVar(&rehearsal, "rehearsal", false, "restore a test copy, without the original cluster's backup destination and alert receivers")
	c.MarkFlagsMutuallyExclusive("keep-identity", "cluster-name")
	c.MarkFlagsMutuallyExclusive("keep-identity", "rehearsal")
	inheritFromService(c, serviceConfig, "name", "advertise-address", "encryption-key-file")
	return c
}

// restoreCluster restores a backup, and prints the next steps to data.Out.
func restoreCluster(ctx context.Context, identity *server.Identity, source backup.Source, keep bool, data apiserver.ClusterRestore) error {
	var lost []string
	data.Lost = func(title string) { lost = append(lost, title) }
	restored, err := identity.Restore(ctx, source, keep, data)
	if err != nil {
		return err
	}
	printRevocations(data.Out, restored.Revocations)
	next := afterRestore + newerVolumes
	switch {
	case data.NewMachines:
		next = afterNewMachines
	case keep:
		next = afterKeepIdentity + newerVolumes
	}
	address := identity.AdvertiseAddress + keyFileFlag(identity.KeyFiles)
	_, err = fmt.Fprintf(data.Out, "restored revision %d: %d objects; new revisions start at %d\n\n"+next,
		restored.Saved.Revision, restored.Saved.Objects(), restored.Revision, identity.Name, identity.DataDir, address, identity.Kubeconfig())
	if len(lost) > 0 {
		return fmt.Errorf("the cluster's objects were restored, and you can start the server, but the backup cannot restore "+
			"the data of %s: keep the old machines' disks, or use another backup", strings.Join(lost, ", "))
	}
	return err
}

// Instructions that are printed after a restore.
const (
	afterRestore = `Start the server (with the package: systemctl start muster), and create a join token:
  muster server --name %s --data-dir %s --advertise-address %s
  export KUBECONFIG=%s
  muster token create

Then restart the agent on each node with that token. Its pods keep running.
  muster agent --join TOKEN
(With systemd, add "join: TOKEN" to /etc/muster/muster.yaml and restart the service.)
Do this on all nodes within an hour. ` + "`kubectl describe node`" + ` shows which still need a token.
Additional servers need an empty data directory, and a token with --role server.
`
	afterNewMachines = `Make sure that no machine of the old cluster is running. Then start this server
(with the package: systemctl start muster), and create a join token for the other machines:
  muster server --name %s --data-dir %s --advertise-address %s
  export KUBECONFIG=%s
  muster token create

Each volume is restored on the node that its pod is scheduled to. To follow the restore:
  kubectl get events -A --field-selector source=restore
`
	afterKeepIdentity = `Make sure that no server of the old cluster is running. Then start this server
(with the package: systemctl start muster):
  muster server --name %s --data-dir %s --advertise-address %s
  export KUBECONFIG=%s

Kubeconfigs, tokens and nodes continue to work if a server of the old cluster had this
address. Otherwise, restart each agent with --join TOKEN to give it the new address.
Additional servers need an empty data directory, and a token with --role server.
`
	newerVolumes = `
Run ` + "`kubectl delete node NAME`" + ` for each machine that is lost, because volumes may wait for it.
First rejoin the nodes that joined after the backup. A volume that has moved to such a node
otherwise gets the backup's older data, and ` + "`muster status`" + ` then reports the newer copy.

Volumes created after the backup keep their data on their nodes, but have no PersistentVolume.
Once the nodes are back, list them before you deploy their workloads again:
  muster volume adopt
A volume that was deleted after the backup may have newer data in the trash:
  muster volume trash list
`
)
