package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/process/gctuner"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
	"github.com/musterhq/muster/services/ingress"
)

func newIngressServe() *cobra.Command {
	var logs logFlags
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run the ingress proxy (the cluster starts this automatically)",
		Long: `Run the proxy for Ingresses and Gateways. You do not normally run this command: when
there are routes to serve, the cluster runs it as the DaemonSet "proxy" in the
muster-ingress namespace.

The proxy writes its access log to standard output and all other logs to standard
error, both as JSON lines. These environment variables configure it:

  MUSTER_ACCESS_LOG            set to false to disable the access log
  MUSTER_COMPRESSION           set to true to compress responses by default
  MUSTER_TRUSTED_PROXIES       addresses and CIDRs of HTTP proxies whose
                               X-Forwarded-For and X-Forwarded-Proto are trusted
  MUSTER_PROXY_PROTOCOL_FROM   addresses and CIDRs of load balancers whose
                               PROXY protocol headers are trusted
  MUSTER_REQUEST_BUFFER_LIMIT  disk space for buffered request bodies
                               (default 8Gi)`,
		Example: `  kubectl -n muster-ingress logs daemonset/proxy
  kubectl -n muster-ingress set env daemonset/proxy MUSTER_ACCESS_LOG=false
  kubectl -n muster-ingress set env daemonset/proxy MUSTER_TRUSTED_PROXIES=10.1.0.0/24,10.2.0.7`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			logger, err := logs.logger(c)
			if err != nil {
				return err
			}
			// Settings are environment variables because the controller owns the DaemonSet's arguments.
			accessLog, err := boolFromEnv("MUSTER_ACCESS_LOG", "true")
			if err != nil {
				return cmdline.UsageError(err)
			}
			config := ingress.Config{Logger: logger, Linger: 20 * time.Second}
			if config.Compression, err = boolFromEnv("MUSTER_COMPRESSION", "false"); err != nil {
				return cmdline.UsageError(err)
			}
			if config.Trusted, err = cidrsFromEnv("MUSTER_TRUSTED_PROXIES"); err != nil {
				return cmdline.UsageError(err)
			}
			if config.ProxyProtocol, err = cidrsFromEnv("MUSTER_PROXY_PROTOCOL_FROM"); err != nil {
				return cmdline.UsageError(err)
			}
			if text := os.Getenv("MUSTER_REQUEST_BUFFER_LIMIT"); text != "" {
				limit, err := resource.ParseQuantity(text)
				config.BufferLimit = limit.Value()
				if err != nil || config.BufferLimit <= 0 {
					return cmdline.UsageError(errors.New("MUSTER_REQUEST_BUFFER_LIMIT must be a positive size such as 8Gi"))
				}
			}
			if accessLog {
				config.AccessLog = c.OutOrStdout()
			}
			return serveIngress(c, config)
		},
	}
	logs.add(c)
	// kubectl logs mixes these lines with those of the access log.
	logs.format, c.Flags().Lookup("log-format").DefValue = "json", "json"
	return c
}

func boolFromEnv(name, unset string) (bool, error) {
	value, err := strconv.ParseBool(cmdline.Boolean(cmp.Or(os.Getenv(name), unset)))
	if err != nil {
		return false, fmt.Errorf("%s must be true or false", name)
	}
	return value, nil
}

func cidrsFromEnv(name string) (ranges []netip.Prefix, err error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(os.Getenv(name), ",", " ")) {
		one, err := ingressconfig.ParseRange(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		ranges = append(ranges, one)
	}
	return ranges, nil
}

func serveIngress(c *cobra.Command, config ingress.Config) error {
	cluster, err := kubeconfig.InCluster()
	if err != nil {
		return fmt.Errorf("%w: create an Ingress, and the cluster starts the proxy automatically", err)
	}
	cluster.UserAgent, cluster.Logger = "muster-ingress", config.Logger
	cluster.FirstConnectTimeout = -1
	if config.Client, err = sdk.Dial(cluster); err != nil {
		return err
	}
	defer config.Client.Close()
	if config.Status, err = net.Listen("tcp", ":"+strconv.Itoa(ingressconfig.StatusPort)); err != nil {
		return err
	}
	return gctuner.During(c.Context(), func(ctx context.Context) error { return ingress.Run(ctx, config) })
}
