// Package host defines the commands that run Muster on a machine, or inspect or change that machine. They need
// Linux; the macOS and Windows builds do not link this package.
package host

import "github.com/spf13/cobra"

// Commands returns the host commands by the name of their parent command. The root's name is "".
func Commands() map[string][]*cobra.Command {
	return map[string][]*cobra.Command{
		"": {
			newStart(), newServer(), newAgent(), newDev(), newAPIServer(), newScheduler(), newControllerManager(),
			newHealth(), newDoctor(), newSupport(), newFirewall(), newLeave(), newUninstall(),
		},
		"backup":  {newBackupRestoreCluster()},
		"ingress": {newIngressServe()},
		"upgrade": {newUpgradePrepare(), newUpgradeServe()},
	}
}
