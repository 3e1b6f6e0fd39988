package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"
)

// linuxOnly lists the commands of package host by the name of their parent command.
var linuxOnly = map[string][]string{
	"": {
		"start", "server", "agent", "dev", "apiserver", "scheduler", "controller-manager",
		"health", "doctor", "support", "firewall", "leave", "uninstall",
	},
	"backup":  {"restore-cluster"},
	"ingress": {"serve"},
	"upgrade": {"prepare", "serve"},
}

// linuxOnlyPlaceholders returns hidden commands that stand in for the host commands on other operating systems.
func linuxOnlyPlaceholders() map[string][]*cobra.Command {
	out := map[string][]*cobra.Command{}
	for parent, names := range linuxOnly {
		for _, name := range names {
			out[parent] = append(out[parent], linuxOnlyPlaceholder(name))
		}
	}
	return out
}

func linuxOnlyPlaceholder(name string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              "Available on Linux only",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE:               func(c *cobra.Command, _ []string) error { return errNeedsLinux("`" + c.CommandPath() + "`") },
	}
}

func errNeedsLinux(what string) error {
	return fmt.Errorf("%s requires Linux: run it on a Linux machine; this build for %s has only the client commands", what, runtime.GOOS)
}
