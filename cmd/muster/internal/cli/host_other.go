//go:build !linux

package cli

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

func hostCommands() map[string][]*cobra.Command { return linuxOnlyPlaceholders() }

func adminAccess(string) (kubeconfig.Access, error) {
	return kubeconfig.Access{}, errNeedsLinux("this flag")
}
