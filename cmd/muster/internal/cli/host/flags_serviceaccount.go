package host

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/services/apiserver"
)

// addServiceAccountFlags adds kube-apiserver's flags for workload identity.
func addServiceAccountFlags(c *cobra.Command, options *apiserver.ServiceAccountOptions) {
	f := c.Flags()
	f.StringArrayVar(&options.Issuers, "service-account-issuer", nil,
		"HTTPS `URL` that new service account tokens name as their issuer; if repeated, the first applies; existing tokens stay valid; use the same value on all servers (default: https://kubernetes.default.svc.CLUSTER-DOMAIN)")
	f.StringSliceVar(&options.Audiences, "api-audiences", nil,
		"`AUDIENCES` that identify the API in service account tokens, and that new tokens get unless they request others; existing tokens stay valid (default: the values of --service-account-issuer)")
	f.StringVar(&options.KeysURI, "service-account-jwks-uri", "",
		"HTTPS `URL` of the service account keys in the OIDC discovery document (default: /openid/v1/jwks at this server's address)")
}

// checkServiceAccounts runs before a server creates or joins a cluster.
func checkServiceAccounts(options apiserver.ServiceAccountOptions) error {
	if err := options.ValidateDiscoverable(); err != nil {
		return cmdline.UsageError(err)
	}
	return nil
}
