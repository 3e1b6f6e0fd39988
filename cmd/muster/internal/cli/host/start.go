package host

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/combined"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/process/gctuner"
)

func newStart() *cobra.Command {
	config := combined.Config{}
	config.Server.Roles = component.All()
	var logs logFlags
	var memory volumeMemory
	var token joinFlags
	c := &cobra.Command{
		Use:   "start",
		Short: "Run a server and a node on this machine",
		Long: `Run a server and a node on this machine, using its containerd. This is a complete
cluster that can run pods immediately. Other machines can join later as servers, nodes
or both. Pods keep running while Muster is stopped.

For high availability, run three servers, which tolerate one failure. A second server
replicates all data and serves requests, but only becomes a voter when a third joins.

With the package, run this command as a service: ` + "`systemctl enable --now muster`" + `. The
service reads its flags from /etc/muster/muster.yaml, for example "join: TOKEN".

This command combines ` + "`muster server`" + ` and ` + "`muster agent`" + ` in one process. You can also
run either one alone on its subdirectory of the data directory (DIR/server, DIR/agent).

` + aboutNetworking + "\n\n" + aboutRegistries,
		Example: `  # Start a cluster
  muster start
  export KUBECONFIG=/var/lib/muster/server/kubeconfig
  kubectl get nodes

  # Create a join token, and use it on another machine to add a node
  muster token create
  muster agent --join TOKEN

  # Add a machine that is both a server and a node
  muster token create --role server
  muster start --join TOKEN`,
		Args:        cmdline.NoArgs,
		Annotations: map[string]string{cmdline.RunsServerAnnotation: "yes"},
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		node.SetUmask()
		err := checkServiceAccounts(config.Server.ServiceAccounts)
		if err != nil {
			return err
		}
		if config.Logger, err = logs.logger(c); err != nil {
			return err
		}
		config.Node.Overlay = chosenOverlay(c)
		if err := checkNode(&config.Node); err != nil {
			return err
		}
		if config.Server.Join, err = token.read(c, config.Logger, filepath.Join(config.DataDir, "server")); err != nil {
			return err
		}
		memory.apply()
		return runMember(c.Context(), config.Logger, func(ctx context.Context, ready func()) error {
			config.Ready = forgetTokenBefore(ready, c, config.Logger, filepath.Join(config.DataDir, "server"), filepath.Join(config.DataDir, "agent"))
			return gctuner.During(ctx, func(ctx context.Context) error { return combined.Run(ctx, config) })
		})
	}
	f := c.Flags()
	f.StringVar(&config.DataDir, "data-dir", "/var/lib/muster", "`DIR` in which the server and the node store their data")
	f.StringVar(&config.Server.Name, "name", "", "`NAME` of the server and the node (default: the hostname)")
	f.StringVar(&config.Server.AdvertiseAddress, "advertise-address", "", "IP `ADDRESS` at which other machines reach this machine (default: the source address of the route to the servers, or of the default route)")
	addExternalIP(c, &config.Server.ExternalIP)
	addTLSNames(c, &config.Server.Identity)
	f.StringVar(&config.Server.ClusterName, "cluster-name", "muster", "`NAME` of the cluster in its kubeconfig; new clusters only")
	addNetworkingFlags(c, &config.Server.Identity)
	token.add(c)
	addServerFlags(c, &config.Server)
	addNodeFlags(c, &config.Node)
	memory.add(c)
	logs.add(c)
	addConfigFile(c)
	return c
}
