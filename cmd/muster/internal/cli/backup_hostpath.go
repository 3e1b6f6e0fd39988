package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func newBackupHostPath() *cobra.Command {
	c := &cobra.Command{
		Use:        "host-path",
		SuggestFor: []string{"hostpath", "host-paths"},
		Short:      "Choose which of the nodes' directories are backed up",
		Long: `A host path is a directory or file of a node that a pod mounts: a hostPath volume, or
an absolute path in a Compose file. Backups include each path that a workload can write
to, until you exclude it. A path whose backup would fail, such as one that contains a
mount point, is omitted, and counts as unprotected until you include or exclude it.`,
		Example: `  muster backup host-path list
  muster backup host-path include /srv/postgres
  muster backup host-path exclude /mnt/media
  muster restore /srv/postgres`,
	}
	c.AddCommand(newHostPathList(), newHostPathRestore(), newHostPathAccept())
	c.AddCommand(newHostPathPolicy(backupv1.HostPathPolicy_HOST_PATH_POLICY_INCLUDE, "included", &cobra.Command{
		Use:   "include PATH",
		Short: "Include a node's directory or file in backups",
		Long: `Include a file, or a directory and everything below it, in all later backups. The path
is captured at the same instant as the local volumes of the pods that use it.

To check the result, run ` + "`muster backup now`" + `.`,
	}))
	c.AddCommand(newHostPathPolicy(backupv1.HostPathPolicy_HOST_PATH_POLICY_EXCLUDE, "excluded", &cobra.Command{
		Use:   "exclude PATH",
		Short: "Exclude a host path from backups, so that it no longer counts as unprotected",
		Long: `Exclude a host path and everything below it from backups, such as a media library or a
cache. If the path was included, its data expires with the backups that have it.`,
	}))
	c.AddCommand(newHostPathPolicy(backupv1.HostPathPolicy_HOST_PATH_POLICY_NONE, "reset", &cobra.Command{
		Use:   "reset PATH",
		Short: "Withdraw the inclusion or exclusion of a host path",
		Long: `Withdraw the inclusion or exclusion of a host path, for example after its node has left
the cluster. If a workload can write to the path, the next backup includes it. Otherwise
its data expires with the backups that have it.`,
	}))
	return c
}

func listHostPaths(ctx context.Context, client backupv1.BackupServiceClient) (*backupv1.ListHostPathsResponse, error) {
	return backupclient.Call(ctx, "list host paths", client.ListHostPaths, &backupv1.ListHostPathsRequest{})
}

func newHostPathList() *cobra.Command {
	var flags accessFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list",
		Short: "List the host paths that have data, and their backups",
		Long: `List the host paths that workloads can write to, and those that you have included or
excluded. The list omits sockets, devices, system directories and the directories of
node daemons.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.backups(func(client backupv1.BackupServiceClient) error {
				listed, err := listHostPaths(c.Context(), client)
				if err != nil {
					return err
				}
				return output.Print(c.OutOrStdout(), listed, func(out io.Writer) error { return printHostPaths(out, listed.GetHostPaths()) })
			})
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func printHostPaths(out io.Writer, paths []*backupv1.Volume) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NODE\tPATH\tSTATUS\tLAST BACKUP\tUSED BY")
	for _, v := range paths {
		users := cmp.Or(strings.Join(v.GetWorkloads(), ","), "-")
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", v.GetNode(), printable.Escape(v.GetHostPath()), volumeState(v), backupTime(v.GetTaken()), printable.Escape(users))
	}
	return w.Flush()
}

// newHostPathPolicy completes a command that sets a policy. done is the past participle for its output.
func newHostPathPolicy(policy backupv1.HostPathPolicy, done string, c *cobra.Command) *cobra.Command {
	var flags accessFlags
	var nodes []string
	c.Args = cmdline.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		dir, err := hostPathArgument(args[0])
		if err != nil {
			return err
		}
		return flags.backups(func(client backupv1.BackupServiceClient) (err error) {
			if len(nodes) == 0 {
				nodes, err = nodesWith(c.Context(), client, dir)
			}
			for i := 0; i < len(nodes) && err == nil; i++ {
				request := &backupv1.SetHostPathPolicyRequest{Node: nodes[i], Path: dir, Policy: policy}
				if _, err = backupclient.Call(c.Context(), c.Name()+" host path", client.SetHostPathPolicy, request); err == nil {
					_, err = fmt.Fprintf(c.OutOrStdout(), "%s:%s %s\n", nodes[i], dir, done)
				}
			}
			if err == nil && policy == backupv1.HostPathPolicy_HOST_PATH_POLICY_INCLUDE {
				warnIfVolumesInactive(c, client)
			}
			return err
		})
	}
	flags.Add(c)
	c.Flags().StringSliceVar(&nodes, "node", nil, "`NODE` that has the path; can be repeated (default: the nodes on which the path is in use now)")
	return c
}

func hostPathArgument(entered string) (string, error) {
	if !path.IsAbs(entered) {
		return "", cmdline.UsageError(fmt.Errorf("%q is not an absolute path of a node", entered))
	}
	return path.Clean(entered), nil
}

// nodesWith returns the nodes that have a listed host path in, above or below a directory.
func nodesWith(ctx context.Context, client backupv1.BackupServiceClient, dir string) ([]string, error) {
	listed, err := listHostPaths(ctx, client)
	if err != nil {
		return nil, err
	}
	var nodes []string
	for _, v := range listed.GetHostPaths() {
		if poddata.Within(v.GetHostPath(), dir) || poddata.Within(dir, v.GetHostPath()) {
			nodes = append(nodes, v.GetNode())
		}
	}
	if len(nodes) == 0 {
		return nil, fmt.Errorf("no workload keeps data in %s: check `muster backup host-path list`, or name the node with --node", dir)
	}
	return slices.Compact(nodes), nil
}

func warnIfVolumesInactive(c *cobra.Command, client backupv1.BackupServiceClient) {
	s, _ := backupclient.Call(c.Context(), "get backup status", client.GetStatus, &backupv1.GetStatusRequest{}) // The policy is stored anyway.
	if why := s.GetVolumesInactive(); why != "" {
		c.PrintErrln("warning: the path stays unprotected, because " + why)
	}
}
