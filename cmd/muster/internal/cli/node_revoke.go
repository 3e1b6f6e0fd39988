package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/nodeclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
)

func newNodeRevoke() *cobra.Command {
	var flags accessFlags
	var force bool
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke a node's certificate and delete its Node",
		Long: `Revoke the certificate of a node that was stolen, compromised or decommissioned, and
delete its Node. All servers reject the certificate from then on and close its
connections. As after kubectl delete node, the node's pods are deleted and its
local volumes are lost to the cluster. If those pods are all that keeps a deleted
PVC, its PersistentVolume first gets the reclaim policy Retain.

The machine keeps the Secrets that it has read, the gossip key, and any join token
in its configuration. The command lists what to replace.

On a machine that is also a server, only the node is revoked: the server keeps
running. On a terminal, the command asks for confirmation.

A machine can join under the name again with a token that you create after the
revocation.`,
		Example: `  muster node revoke worker3 --dry-run
  muster node revoke worker3`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return revokeNode(c, &flags, &credentialv1.RevokeNodeRequest{Name: args[0], Force: force}, &confirm)
		},
	}
	flags.Add(c)
	c.Flags().BoolVar(&force, "force", false, "revoke the name even if the cluster has no record of such a node")
	confirm.Add(c)
	return c
}

func revokeNode(c *cobra.Command, flags *accessFlags, request *credentialv1.RevokeNodeRequest, confirm *cmdline.ConfirmFlags) error {
	access, client, err := flags.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
	defer cancel()
	name, out := request.GetName(), c.OutOrStdout()
	isServer := slices.Contains(memberNames(ctx, client, access), name)
	paths, _ := backupclient.HostPaths(ctx, client, &backupv1.ListHostPathsRequest{Node: name}) // A revocation must not depend on it.
	plan, loss := revocationPlan(name, isServer), backupclient.DescribeLoss(paths)
	if loss != "" {
		plan += "\n" + loss
	}
	if confirm.DryRun {
		return previewRevocation(ctx, client, name, plan, out)
	}
	if (isServer || loss != "") && confirm.Unattended(c) {
		c.PrintErrln(plan)
	}
	if err := confirm.AskAbout(c, plan); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(c.Context(), grpccall.Timeout) // The prompt may have outlasted the first timeout.
	defer cancel()
	if err := nodeclient.Revoke(ctx, client, request, out); err != nil {
		return err
	}
	if err := nodeclient.Delete(ctx, client, name, out); err != nil {
		return err
	}
	_, _ = fmt.Fprint(out, `
If the machine was stolen or compromised:
  1. Turn it off, or block it in your firewall.
  2. Revoke the join tokens that it may have: muster token list, muster token revoke ID
  3. Rotate the gossip key: muster rotate gossip-key
  4. Change the Secrets of the pods that ran on it.
`)
	if isServer {
		_, _ = fmt.Fprintf(out, "\nWarning: %[1]s is also a server, and has the CA's key. Run `muster member remove %[1]s` and `muster rotate ca`.\n", name)
	}
	return nil
}

// revocationPlan says what a revocation does.
func revocationPlan(name string, isServer bool) string {
	plan := fmt.Sprintf("Revoking %s deletes its Node and its pods, and its local volumes are lost to the cluster.", name)
	if isServer {
		plan += fmt.Sprintf(`
The server on %s keeps running and voting, but the machine runs no new pods.
To undo the revocation, run muster token create, add join: TOKEN to /etc/muster/muster.yaml there, and run systemctl restart muster.`, name)
	}
	return plan
}

func previewRevocation(ctx context.Context, client *sdk.Client, name, plan string, out io.Writer) error {
	if _, err := sdk.Get[*corev1.Node](ctx, client, "", name); apierrors.IsNotFound(err) {
		_, _ = fmt.Fprintf(out, "There is no Node %s, so a revocation would only invalidate the certificates of that name.\n", name)
	} else if err != nil {
		return grpccall.Wrap("get node", err)
	} else {
		_, _ = fmt.Fprintln(out, plan)
	}
	_, _ = fmt.Fprintln(out, "Nothing was changed (dry run).")
	return nil
}
