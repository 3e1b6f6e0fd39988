package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/linux/durable"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// teamFlags describe a team's OIDC login.
type teamFlags struct {
	issuer, client, address, output string
	scopes                          []string
}

func newKubeconfigTeam() *cobra.Command {
	var access accessFlags
	var f teamFlags
	c := &cobra.Command{
		Use:   "team --issuer URL --client-id ID [-- KUBELOGIN_FLAGS]",
		Short: "Write a shared kubeconfig for users who log in with OIDC",
		Long: `Write one kubeconfig that a whole team can share. It contains the cluster's addresses
and CA, but no credentials: kubectl runs the kubelogin plugin, and each user logs in
with the OpenID Connect (OIDC) issuer.

The servers must trust the issuer: see the --authentication-config flag of
` + "`muster server`" + `. Arguments after -- are passed to ` + "`kubelogin get-token`" + `.`,
		Example: `  muster kubeconfig team --issuer https://login.example.com --client-id muster \
    --scope email,groups,offline_access --output team.kubeconfig
  kubectl create clusterrolebinding developers --clusterrole edit --group team:developers

  # Log in without a local browser, and connect through a load balancer
  muster kubeconfig team --issuer https://login.example.com --client-id muster \
    --scope email,groups,offline_access --server https://api.example.com:6443 -- --grant-type=device-code`,
		Args: func(c *cobra.Command, args []string) error {
			if dash := c.ArgsLenAtDash(); dash >= 0 {
				args = args[:dash]
			}
			return cmdline.NoArgs(c, args)
		},
		RunE: func(c *cobra.Command, passed []string) error {
			if err := f.check(passed); err != nil {
				return err
			}
			return access.call(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient, a kubeconfig.Access) error {
				members, certificate, err := endpoints.Discover(ctx, cluster)
				if err != nil {
					return err
				}
				a = follow.Export(ctx, a, members)
				if f.address != "" {
					a = endpoints.Through(a, f.address, append([]*x509.Certificate{certificate}, endpoints.Certificates(ctx, a, endpoints.APIAddresses(members))...)...)
				}
				return f.write(c, a, passed)
			})
		},
	}
	access.Add(c)
	c.Flags().StringVar(&f.issuer, "issuer", "", "`URL` of the OIDC issuer, as in the servers' --authentication-config")
	c.Flags().StringVar(&f.client, "client-id", "", "OIDC client `ID`, which must be one of the audiences in the servers' --authentication-config")
	c.Flags().StringSliceVar(&f.scopes, "scope", []string{"email", "profile"}, "OIDC scopes to request in addition to openid; many issuers need groups, and offline_access for refresh tokens")
	c.Flags().StringVar(&f.address, "server", "", "`https://HOST:PORT` of a load balancer or tunnel that forwards to port 6443 of the servers")
	c.Flags().StringVarP(&f.output, "output", "o", "", "write the kubeconfig to `FILE`, which must not exist (default: standard output)")
	return c
}

func (f *teamFlags) check(passed []string) error {
	if f.output == "-" {
		f.output = ""
	}
	if u, err := url.Parse(f.issuer); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil {
		return cmdline.UsageError(fmt.Errorf("--issuer %q: must be the issuer URL from the servers' --authentication-config, such as https://login.example.com", f.issuer))
	}
	if f.client == "" {
		return cmdline.UsageError(errors.New("--client-id is required: use the cluster's client ID at the issuer"))
	}
	if slices.ContainsFunc(passed, func(s string) bool { return strings.HasPrefix(s, "--password") }) {
		return cmdline.UsageError(errors.New("--password is not allowed in a shared kubeconfig: without it, kubelogin prompts each user for their password"))
	}
	if err := checkServer(f.address); err != nil {
		return err
	}
	return checkNotExists(f.output)
}

func (f *teamFlags) write(c *cobra.Command, access kubeconfig.Access, passed []string) error {
	arguments := []string{"--oidc-issuer-url=" + f.issuer, "--oidc-client-id=" + f.client}
	for _, scope := range f.scopes {
		arguments = append(arguments, "--oidc-extra-scope="+scope)
	}
	content, err := kubeconfig.ForTeam(access, append(arguments, passed...))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(passed, func(s string) bool { return strings.HasPrefix(s, "--oidc-client-secret") }) {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "# everyone who gets this file can read the client secret: use a client that has no access without a user's login")
	}
	if f.output == "" {
		_, err = c.OutOrStdout().Write(content)
		return err
	}
	if err := durable.ReplaceFile(f.output, content, 0o644); err != nil {
		return fmt.Errorf("--output: %w", err)
	}
	return nil
}
