package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// commandTimeout limits a command that makes several requests.
const commandTimeout = 5 * time.Minute

// accessFlags adds helpers that call the cluster's gRPC services to cmdline.AccessFlags.
type accessFlags struct{ cmdline.AccessFlags }

// call connects and runs do against ClusterService.
func (f *accessFlags) call(ctx context.Context, do func(context.Context, clusterv1.ClusterServiceClient, kubeconfig.Access) error) error {
	access, client, err := f.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return do(ctx, clusterv1.NewClusterServiceClient(client.Conn()), access)
}

// cluster is call with the short timeout of a single request.
func (f *accessFlags) cluster(ctx context.Context, do func(context.Context, clusterv1.ClusterServiceClient) error) error {
	return f.call(ctx, func(ctx context.Context, cluster clusterv1.ClusterServiceClient, _ kubeconfig.Access) error {
		ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
		defer cancel()
		return do(ctx, cluster)
	})
}

// members connects to the cluster. The caller closes the connection.
func (f *accessFlags) members() (*memberclient.Client, io.Closer, error) {
	access, client, err := f.Connect()
	if err != nil {
		return nil, nil, err
	}
	return &memberclient.Client{ClusterServiceClient: clusterv1.NewClusterServiceClient(client.Conn()), ServerURL: access.Server}, client, nil
}

// fetchFunc reads what a command shows.
type fetchFunc[T any] = func(context.Context, kubeconfig.Access, *sdk.Client) (T, error)

// showCommand completes a command that reads a value from the cluster, and prints it as a table, JSON or YAML.
func showCommand[T any](c *cobra.Command, fetch fetchFunc[T], table func(io.Writer, T) error) *cobra.Command {
	var flags cmdline.AccessFlags
	var output cmdline.OutputFlag
	c.Args = cmdline.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		access, client, err := flags.Connect()
		if err != nil {
			return err
		}
		defer client.Close()
		value, err := fetch(c.Context(), access, client)
		if err != nil {
			return err
		}
		return output.Print(c.OutOrStdout(), value, func(out io.Writer) error { return table(out, value) })
	}
	flags.Add(c)
	output.Add(c)
	return c
}
