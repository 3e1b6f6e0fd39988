package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func newUpgradeConfirm() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "confirm",
		Short: "Finish an upgrade by raising the cluster's feature level",
		Long: `Finish an upgrade by raising the cluster's feature level.

The feature level determines the formats that servers store and send to each other. It
stays unchanged during an upgrade, so that every server can roll back. Once all
servers run a version that supports a higher level, this command raises the level. The
cluster also raises it automatically after the servers' --raise-level-after, which is
one day by default.

After that, you cannot roll back. An older version refuses to start on the server's
data, to join the cluster, or to restore newer backups. Test the new version first,
and keep a backup from before (` + "`muster backup save`" + `) in case you need to go back.`,
		Example: `  # Check the version and the supported level of each server
  muster member list

  muster upgrade confirm`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.cluster(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient) error {
				response, err := cluster.RaiseFeatureLevel(ctx, &clusterv1.RaiseFeatureLevelRequest{}, grpc.WaitForReady(true))
				if err != nil {
					return grpccall.Wrap("raise feature level", err)
				}
				_, err = fmt.Fprintf(c.OutOrStdout(), "the cluster is at feature level %d\n", response.GetLevel())
				return err
			})
		},
	}
	flags.Add(c)
	return c
}
