package host

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/controllermanager"
)

// addDisable adds --disable, which turns off built-in components.
func addDisable(c *cobra.Command, parts *[]string) {
	help := "built-in `COMPONENTS` to disable, with the same value on all servers:"
	for _, p := range settings.Components() {
		help += fmt.Sprintf(" %s (%s),", p.Name, p.Description)
	}
	f := c.Flags()
	f.StringSliceVar(parts, "disable", nil, strings.TrimSuffix(help, ","))
	flag := f.Lookup("disable")
	flag.Value = componentList{flag.Value}
}

// addTerminatedPodThreshold adds kube-controller-manager's flag of the same name.
func addTerminatedPodThreshold(c *cobra.Command, threshold *int) {
	c.Flags().IntVar(threshold, "terminated-pod-gc-threshold", controllermanager.DefaultTerminatedPodThreshold,
		"number of terminated pods to keep before the oldest are deleted; 0 keeps all")
}

// componentList rejects unknown component names, on the command line and in the configuration file.
type componentList struct{ pflag.Value }

// Set implements pflag.Value.
func (k componentList) Set(value string) error {
	if err := settings.CheckComponents(strings.Split(value, ",")); err != nil {
		return err
	}
	return k.Value.Set(value)
}
