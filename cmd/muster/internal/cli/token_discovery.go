package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/identity/discovery"
)

func newTokenExportDiscovery() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "export-discovery DIR",
		Short: "Write the OIDC documents with which external services verify service account tokens",
		Long: `Write the OIDC discovery document and the public keys of service account tokens to a
directory. Serve the directory at the servers' --service-account-issuer, so that a cloud
provider or another service can verify pods' tokens without access to the cluster
(workload identity). The files contain no secrets.

Export the files again whenever the issuer or the signing key changes.`,
		Example: "  muster token export-discovery /var/www/id.example.com",
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			access, err := flags.Load()
			if err != nil {
				return err
			}
			client, err := access.HTTPClient(c.Context())
			if err != nil {
				return err
			}
			defer client.CloseIdleConnections()
			ctx, cancel := context.WithTimeout(c.Context(), grpccall.Timeout)
			defer cancel()
			documents, err := discovery.Fetch(ctx, client, access.Server)
			if err != nil {
				return err
			}
			if documents.IsInternal() {
				_, _ = fmt.Fprintf(c.ErrOrStderr(), "Warning: only pods can resolve the issuer %s: run `muster settings set service-account-issuer=URL`\n", documents.Issuer)
			}
			return documents.Write(args[0], c.OutOrStdout())
		},
	}
	flags.Add(c)
	return c
}
