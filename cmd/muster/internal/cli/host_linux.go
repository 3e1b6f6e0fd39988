package cli

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/host"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/security/pki"
)

func hostCommands() map[string][]*cobra.Command { return host.Commands() }

// adminAccess issues an administrator certificate with the CA in a server's data directory.
func adminAccess(serverDir string) (kubeconfig.Access, error) {
	return provision.AdminAccess(serverDir, pki.CertificateLife)
}
