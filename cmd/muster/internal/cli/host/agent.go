package host

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/agent/network/cni"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/badflag"
)

func newAgent() *cobra.Command {
	var config node.Config
	var logs logFlags
	var memory volumeMemory
	var token joinFlags
	c := &cobra.Command{
		Use:   "agent",
		Short: "Run a node: pods, the pod network, the service proxy and DNS",
		Long: `Run a node. The agent runs pods in containerd, and provides the pod network, the
service proxy and cluster DNS. Pods keep running while the agent is stopped.

The join token is only needed for the first start, because the node stores its
identity in the data directory. You need a new token if all servers have changed their
addresses, if the node's certificate has expired, or if the cluster was restored from
a backup (` + "`muster backup restore-cluster`" + `).

The agent runs a local API proxy at https://127.0.0.1:6440, which forwards to a healthy
server. To use it with kubectl, run ` + "`muster kubeconfig --output ~/.kube/config`" + `.

` + aboutRegistries,
		Example: `  muster agent --join TOKEN`,
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			node.SetUmask()
			var err error
			if config.Logger, err = logs.logger(c); err != nil {
				return err
			}
			if config.Join, err = token.read(c, config.Logger, config.DataDir); err != nil {
				return err
			}
			if err := node.CheckServerAddress(config.ServerAddress); err != nil {
				return cmdline.UsageError(err)
			}
			if err := checkNode(&config); err != nil {
				return err
			}
			memory.apply()
			return runMember(c.Context(), config.Logger, func(ctx context.Context, ready func()) error {
				config.Ready = forgetTokenBefore(ready, c, config.Logger, config.DataDir)
				return node.Supervise(ctx, config, func(ctx context.Context) error { return node.Run(ctx, config) })
			})
		},
	}
	f := c.Flags()
	token.add(c)
	f.StringVar(&config.Name, "name", "", "`NAME` of the node (default: the hostname)")
	f.StringVar(&config.NodeIP, "node-ip", "", "IP `ADDRESS` of the node; for dual-stack, an IPv4 and an IPv6 address separated by a comma (default: the source address of the route to the servers, or of the default route)")
	acceptList(f, "node-ip")
	f.StringVar(&config.ServerAddress, "server-address", "", "IP address or DNS name of a server, as `HOST`; a node that has joined uses it when no server responds at a known address")
	f.StringVar(&config.DataDir, "data-dir", "/var/lib/muster/agent", "`DIR` in which the node stores its data")
	addExternalIP(c, &config.ExternalIP)
	addOverlayFlag(c, &config.Overlay, "this node's `MODE` of the pod network while the cluster's setting allows a choice: "+aboutOverlays+" (default: the cluster's setting)")
	addNodeFlags(c, &config)
	memory.add(c)
	logs.add(c)
	addConfigFile(c)
	return c
}

// checkNode validates the node's flags early, so that a machine does not join and then fail to start.
func checkNode(config *node.Config) error {
	if _, err := config.Eviction.Thresholds(); err != nil {
		return cmdline.UsageError(fmt.Errorf("--%w", err))
	}
	return errors.Join(checkAllocatable(config), cmdline.OneOf("proxy-mode", config.ProxyMode, proxy.ModeAuto, proxy.ModeIPVS, proxy.ModeNFTables),
		cmdline.OneOf("tunnel", config.Tunnel, tunnelModes...),
		checkPlugins(config), checkPodNetwork(config.Network, config.CNIDir),
		checkRuntime(config), badflag.Mark("allowed-unsafe-sysctls", pod.CheckUnsafeSysctls(config.UnsafeSysctls)))
}

func checkPlugins(config *node.Config) error {
	switch {
	case config.CNIDir == "":
		return nil
	case !filepath.IsAbs(config.CNIDir):
		return cmdline.UsageError(badflag.Errorf("cni-conf-dir", "--cni-conf-dir: %q is not an absolute path; CNI plugins usually install their configuration in %s", config.CNIDir, cni.DefaultDir))
	case config.Overlay != "" && config.Overlay != clusternetwork.OverlayVXLAN:
		return cmdline.UsageError(badflag.Errorf("overlay", "--overlay applies only to the built-in pod network and cannot be combined with --cni-conf-dir"))
	}
	return nil
}

// aboutRegistries is part of the help of commands that run a node.
const aboutRegistries = `Private registries and mirrors are configured in containerd's hosts.toml format.
Changes apply to the next pull, and credentials apply to all pods on the node. For
example, in /etc/containerd/certs.d/registry.example:5000/hosts.toml:

  server = "https://registry.example:5000"         # use http:// for no TLS
  ca = "ca.crt"                                    # relative to this file
  [header]
    authorization = "Basic dXNlcjpwYXNzd29yZA=="   # base64 of user:password
  [host."https://mirror.example"]                  # tried first
    capabilities = ["pull", "resolve"]`

// addNodeFlags adds the flags that configure a node.
func addNodeFlags(c *cobra.Command, config *node.Config) {
	f := c.Flags()
	f.StringVar(&config.Containerd, "containerd", node.DefaultContainerd, "`PATH` of the containerd socket")
	f.StringVar(&config.ProxyMode, "proxy-mode", "auto", "service proxy `MODE`: auto, ipvs or nftables")
	f.StringVar(&config.CNIDir, "cni-conf-dir", "", "use a CNI plugin instead of the built-in pod network, and read its configuration from `DIR`, usually "+cni.DefaultDir)
	f.StringVar(&config.CgroupParent, "cgroup-parent", agent.DefaultCgroup, "parent `CGROUP` of all pods, which are in its child kubepods unless it is itself named kubepods")
	f.StringSliceVar(&config.Mirrors, "mirror", nil, "`URLS` of registry mirrors (https://HOST:PORT) to try before each image's own registry")
	f.StringVar(&config.RegistryConfig, "registry-config", registry.CertsDir, "`DIR` with a HOST/hosts.toml file for each registry, which sets its mirrors, certificates and credentials")
	f.StringSliceVar(&config.UnsafeSysctls, "allowed-unsafe-sysctls", nil, "unsafe `SYSCTLS` or patterns that pods may set, such as kernel.msgmax,net.core.*")
	_ = c.RegisterFlagCompletionFunc("proxy-mode", cobra.FixedCompletions([]string{proxy.ModeAuto, proxy.ModeIPVS, proxy.ModeNFTables}, cobra.ShellCompDirectiveNoFileComp))
	addTunnelFlag(c, config)
	addPodNetworkFlags(c, &config.Network)
	addRuntimeFlags(c, config)
	addRegisterFlags(c, config)
	addAllocatableFlags(c, config)
	addNodeMetricsFlag(c, &config.MetricsHistoryMiB)
	addLogArchiveFlags(c, &config.LogArchiveMiB, &config.LogRetention)
	addEvictionFlags(c, &config.Eviction)
	f.IntVar(&config.TrashDays, "trash-days", localvolume.DefaultTrashDays,
		"days for which this node keeps the data of deleted and overwritten local volumes, at most 365; 0 disables and empties the trash")
	config.Shutdown = pod.DefaultShutdownPeriods()
	f.Var((*shutdownPeriods)(&config.Shutdown), "shutdown-grace-period-by-pod-priority",
		"grace `PERIODS` at node shutdown, as PRIORITY=DURATION pairs for pods with at least that priority; the lowest priority terminates first")
}
