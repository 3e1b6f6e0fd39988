package host

import (
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/process/badflag"
)

// addPodNetworkFlags adds the flags that adapt the pod network to the host and its network.
func addPodNetworkFlags(c *cobra.Command, options *network.Options) {
	f := c.Flags()
	f.IntVar(&options.VXLANPort, "vxlan-port", 0,
		"UDP `PORT` of VXLAN traffic between nodes, which must be the same on all nodes (default "+strconv.Itoa(podnetwork.VXLANPort)+")")
	f.IntVar(&options.PodMTU, "pod-mtu", 0,
		"MTU of pods in `BYTES`, for a network that carries less than the node's interface "+
			"(default: that interface's MTU minus the overlay's headers)")
	f.VarPF((*negated)(&options.NoForwardRules), "forward-rules", "",
		"keep iptables rules that let pods and Services pass Docker's DROP policy on the FORWARD chain; false removes the rules").NoOptDefVal = "true"
}

func checkPodNetwork(options network.Options, cniDir string) error {
	if cniDir != "" && (options.VXLANPort != 0 || options.PodMTU != 0) {
		err := errors.New("--vxlan-port and --pod-mtu apply only to the built-in pod network, not with --cni-conf-dir")
		return cmdline.UsageError(badflag.MarkAll(err, "vxlan-port", "pod-mtu", "cni-conf-dir"))
	}
	if err := options.Check(); err != nil {
		return cmdline.UsageError(err)
	}
	return nil
}

// negated is a boolean flag that sets its variable to the opposite value.
type negated bool

func (n *negated) Type() string     { return "bool" }
func (n *negated) IsBoolFlag() bool { return true }
func (n *negated) String() string   { return strconv.FormatBool(!bool(*n)) }

func (n *negated) Set(text string) error {
	value, err := strconv.ParseBool(text)
	*n = negated(!value)
	return err
}
