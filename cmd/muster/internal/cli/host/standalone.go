package host

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/vitals"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// aboutStandalone ends the help of both standalone components.
const aboutStandalone = `

You can run several instances for high availability. They elect a leader with a Lease
(kubectl get leases -n kube-system), and fail over within a few seconds.

The first start requires a join token for this role. The instance gets a certificate
for that role only, and none of the cluster's keys. It stores the certificate in its
data directory and renews it without a restart.`

func newScheduler() *cobra.Command {
	return newStandalone(component.Scheduler(), &cobra.Command{
		Use:   "scheduler",
		Short: "Run a standalone scheduler",
		Long: `Run a standalone scheduler, which assigns pods to nodes. Servers include a scheduler
unless you start them with ` + "`muster apiserver`" + `.` + aboutStandalone,
		Example: `  # On a machine with a kubeconfig
  muster token create --role scheduler

  # On the machine that will run the scheduler
  muster scheduler --join TOKEN`,
	})
}

func newControllerManager() *cobra.Command {
	var disable []string
	var terminatedPods int
	var unreachableSeconds *int64
	var pool lbpool.Pool
	c := &cobra.Command{
		Use:   "controller-manager",
		Short: "Run a standalone controller manager",
		Long: `Run a standalone controller manager, which reconciles Deployments, ReplicaSets,
endpoints, namespaces and other objects, and monitors node health. Servers include a
controller manager unless you start them with ` + "`muster apiserver`" + `.` + aboutStandalone,
		Example: `  # On a machine with a kubeconfig
  muster token create --role controller-manager

  # On the machine that will run the controller manager
  muster controller-manager --join TOKEN`,
	}
	addDisable(c, &disable)
	addPool(c, &pool)
	addTerminatedPodThreshold(c, &terminatedPods)
	addUnreachableSeconds(c, &unreachableSeconds)
	return newStandalone(component.ControllerManager(), c, func(config *component.Config) {
		config.Disable, config.LoadBalancerPool, config.TerminatedPodThreshold = disable, pool, terminatedPods
		config.UnreachableSeconds = unreachableSeconds
	})
}

// newStandalone completes a command that runs one component. The complete functions copy additional flags into
// the Config at startup.
func newStandalone(r component.Role, c *cobra.Command, complete ...func(*component.Config)) *cobra.Command {
	var config component.Config
	var logs logFlags
	var token joinFlags
	c.Args = cmdline.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		var err error
		if config.Logger, err = logs.logger(c); err != nil {
			return err
		}
		if config.Join, err = token.read(c, config.Logger, config.DataDir); err != nil {
			return err
		}
		if config.Flags, err = sharedFlags(c.Flags()); err != nil {
			return err
		}
		for _, f := range complete {
			f(&config)
		}
		return vitals.During(c.Context(), config.Logger, func(ctx context.Context) error { return r.RunApart(ctx, config) })
	}
	token.add(c)
	c.Flags().StringVar(&config.Name, "name", "", "`NAME` of this instance (default: the hostname)")
	c.Flags().StringVar(&config.AdvertiseAddress, "advertise-address", "", "IP `ADDRESS` at which administrators reach this instance (default: the source address of the route to the servers, or of the default route)")
	c.Flags().StringVar(&config.DataDir, "data-dir", "/var/lib/muster/"+r.Name, "`DIR` in which this instance stores its identity")
	logs.add(c)
	addConfigFile(c)
	return c
}
