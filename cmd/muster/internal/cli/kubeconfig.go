package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func newKubeconfig() *cobra.Command {
	flags := accessFlags{cmdline.AccessFlags{NeedsCertificate: true}}
	var address, output, serverDir string
	c := &cobra.Command{
		Use:        "kubeconfig",
		SuggestFor: []string{"config"},
		Short:      "Add the cluster and all its servers to a kubeconfig",
		Long: `Write a kubeconfig for the current user that lists all servers, so that muster commands
can fail over between them. kubectl uses a single address. In ~/.kube/config on a
node, that address is the local API proxy at ` + memberaddr.Join("127.0.0.1", memberaddr.LocalPort) + `, which forwards to a
healthy server. In any other file, it is the address of one server.

Use --server to connect through a load balancer, a DNS name or a tunnel. That address
must forward TCP to port 6443 of the servers. kubectl and muster need no other port.

An existing file keeps its other clusters, users and contexts. The cluster is added or
updated, and becomes the current context. If another cluster already has its name, a
number is appended, as in muster-2.

If the administrator certificate is lost or has expired, run this command on a server
with --server-dir to issue a new one. This only requires read access to the server's
data directory.`,
		Example: `  muster kubeconfig --output ~/.kube/config

  # Issue a new administrator certificate on a server
  sudo muster kubeconfig --server-dir /var/lib/muster/server --output admin.kubeconfig

  # Connect through a load balancer
  muster kubeconfig --server https://api.example.com:6443 --output admin.kubeconfig

  # Connect through an SSH tunnel
  ssh -f -N -L 7443:localhost:6443 server1
  muster kubeconfig --server https://localhost:7443 --output tunnel.kubeconfig`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if output == "" {
				return cmdline.UsageError(errors.New("--output is required: kubectl reads ~/.kube/config by default"))
			}
			if err := checkServer(address); err != nil {
				return err
			}
			if serverDir != "" {
				return writeAdminAccess(c, serverDir, address, output)
			}
			return flags.call(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) error {
				members, certificate, err := endpoints.Discover(ctx, cluster)
				if err != nil {
					return err
				}
				certificates := []*x509.Certificate{certificate}
				if address != "" {
					certificates = append(certificates, endpoints.Certificates(ctx, access, endpoints.APIAddresses(members))...)
				}
				access = follow.Export(ctx, access, members)
				return writeAccess(c, output, address, access, certificates...)
			})
		},
	}
	flags.Add(c)
	c.Flags().StringVar(&address, "server", "", "`https://HOST:PORT` of a load balancer or tunnel that forwards to port 6443 of the servers")
	c.Flags().StringVar(&serverDir, "server-dir", "", "issue a new administrator certificate with the CA in the server data directory `DIR`")
	c.Flags().StringVarP(&output, "output", "o", "", "kubeconfig `FILE` to create or update, or - for standard output; other clusters in the file are kept")
	c.AddCommand(newKubeconfigTeam())
	return c
}

func checkServer(address string) error {
	if address == "" {
		return nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || (u.Path != "" && u.Path != "/") || u.RawQuery != "" || u.User != nil {
		return cmdline.UsageError(fmt.Errorf("--server %q: must have the form https://HOST:PORT", address))
	}
	return nil
}

// writeAccess merges the cluster into a kubeconfig file, or prints it. If address is set, clients connect
// through it to servers that present the given certificates.
func writeAccess(c *cobra.Command, output, address string, access kubeconfig.Access, certificates ...*x509.Certificate) error {
	note := func(format string, args ...any) { _, _ = fmt.Fprintf(c.ErrOrStderr(), "# "+format+"\n", args...) }
	switch {
	case address != "":
		access = endpoints.Through(access, address, certificates...)
		if access.ServerName != "" {
			host := endpoints.Host(address)
			note("Not all server certificates include %s, so the kubeconfig sets tls-server-name to %q.\n"+
				"# If your load balancer routes by SNI, run `muster settings set tls-san=%s`, and then this command again.", host, access.ServerName, host)
		}
	case isDefaultKubeconfig(output) && endpoints.HasLocalProxy(c.Context(), access.KeyPair):
		access.Server, access.ServerName = memberaddr.LocalServer, ""
		note("kubectl will use the local API proxy at %s, which forwards to a healthy server. For a kubeconfig that also works on other machines, write to a different file.", access.Server)
	}
	if output == "-" {
		return kubeconfig.Print(c.OutOrStdout(), access)
	}
	merged, err := kubeconfig.Merge(output, access)
	if err != nil {
		return err
	}
	if merged.Previous != "" && merged.Previous != merged.Context {
		note("the current context of %s is now %q; it was %q", output, merged.Context, merged.Previous)
	}
	return nil
}

// isDefaultKubeconfig reports whether output is the file that kubectl reads by default.
func isDefaultKubeconfig(output string) bool {
	path, err := filepath.Abs(output)
	return err == nil && path == clientcmd.RecommendedHomeFile
}

// writeAdminAccess writes a kubeconfig from a server's data directory. It does not contact the cluster, because
// the user may have no valid credentials.
func writeAdminAccess(c *cobra.Command, serverDir, address, output string) error {
	access, err := adminAccess(serverDir)
	if err != nil {
		return fmt.Errorf("--server-dir: %w", err)
	}
	own, err := join.LoadPair(serverDir, provision.ServerPair)
	if err != nil {
		return fmt.Errorf("--server-dir: %w: run `muster certificate renew --data-dir %s`", err, serverDir)
	}
	return writeAccess(c, output, address, access, own.Leaf())
}
