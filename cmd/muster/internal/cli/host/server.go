package host

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/server"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/gctuner"
	"github.com/musterhq/muster/services/apiserver"
)

func newServer() *cobra.Command {
	c := &cobra.Command{
		Use:   "server",
		Short: "Run a server: the API server, scheduler and controller manager",
		Long: `Run a server: the API server (Kubernetes API on port 6443, gRPC on 6442), a replica of
the cluster's state, a scheduler and a controller manager. The first server creates
the cluster, and other servers join it with a token.

Writes need a quorum: more than half of the voting servers. Three servers tolerate one
failure, and five tolerate two. Two voters would tolerate none, so a second server
replicates all data and serves requests, but only becomes a voter when a third joins.
Until then, the first server must be running (see ` + "`muster member promote --help`" + `).
With --non-voter, a server serves requests but never votes.

A voter that has been unreachable for --remove-dead-after is removed once a new server
has taken its place, that is, while the number of voters is even.

` + aboutNetworking,
		Example: `  # Start the first server
  muster server --advertise-address 10.0.0.1

  # Add a server
  muster token create --role server
  muster server --advertise-address 10.0.0.2 --join TOKEN

  # Add a non-voting server for read capacity
  muster server --advertise-address 10.0.0.4 --join TOKEN --non-voter`,
	}
	runServer(c, component.All())
	c.AddCommand(newServerRecover(), newForgetToken())
	return c
}

func newAPIServer() *cobra.Command {
	c := &cobra.Command{
		Use:   "apiserver",
		Short: "Run only the API server, without a scheduler or controller manager",
		Long: `Run only the API server (Kubernetes API on port 6443, gRPC on 6442) and a replica of
the cluster's state. The flags and the data directory are the same as for
` + "`muster server`" + `, so you can switch between the two commands.

No pods are scheduled and no controllers run until a scheduler and a controller
manager are running, either standalone or as part of another server.`,
		Example: `  muster apiserver --advertise-address 10.0.0.1

  # Add a standalone scheduler
  muster token create --role scheduler
  muster scheduler --join TOKEN

  # Add a standalone controller manager
  muster token create --role controller-manager
  muster controller-manager --join TOKEN`,
	}
	runServer(c, nil)
	return c
}

// runServer makes c run a server with the given embedded components.
func runServer(c *cobra.Command, roles []component.Role) {
	config := server.Config{Roles: roles}
	var logs logFlags
	var memory volumeMemory
	var token joinFlags
	c.Args = cmdline.NoArgs
	c.Annotations = map[string]string{cmdline.RunsServerAnnotation: "yes"}
	c.RunE = func(c *cobra.Command, _ []string) error {
		err := checkServiceAccounts(config.ServiceAccounts)
		if err != nil {
			return err
		}
		if config.Logger, err = logs.logger(c); err != nil {
			return err
		}
		if config.Join, err = token.read(c, config.Logger, config.DataDir); err != nil {
			return err
		}
		memory.apply()
		return runMember(c.Context(), config.Logger, func(ctx context.Context, ready func()) error {
			config.Ready = forgetTokenBefore(ready, c, config.Logger, config.DataDir)
			return gctuner.During(ctx, func(ctx context.Context) error { return server.Run(ctx, config) })
		})
	}
	addIdentityFlags(c, &config.Identity)
	addExternalIP(c, &config.ExternalIP)
	addNetworkingFlags(c, &config.Identity)
	token.add(c)
	addServerFlags(c, &config)
	memory.add(c)
	logs.add(c)
	addConfigFile(c)
}

// addServerFlags adds the flags that configure a server.
func addServerFlags(c *cobra.Command, config *server.Config) {
	config.Flags = func() (settings.Values, error) { return sharedFlags(c.Flags()) }
	c.Flags().BoolVar(&config.NonVoter, "non-voter", false, "with --join, join permanently as a non-voter, which serves requests but does not count toward quorum")
	c.Flags().DurationVar(&config.RemoveDeadAfter, "remove-dead-after", 10*time.Minute, "remove a voter that has been unreachable for this long, once another server has replaced it; 0 disables removal")
	c.Flags().DurationVar(&config.RaiseLevelAfter, "raise-level-after", 24*time.Hour, "raise the feature level after all servers have supported a higher one for this long, which ends the rollback window; with 0, only muster upgrade confirm raises it")
	addDisable(c, &config.Disable)
	addPool(c, &config.LoadBalancerPool)
	addTerminatedPodThreshold(c, &config.TerminatedPodThreshold)
	addTolerationFlags(c, &config.DefaultTolerations)
	addServiceAccountFlags(c, &config.ServiceAccounts)
	addSeccompFlag(c, &config.NoSeccompDefault)
	addTrafficFlags(c)
	addBackupFlags(c, &config.Backups)
	addJournalFlags(c, &config.History)
	addAuditFlags(c, &config.Audit)
	addServerMetricsFlag(c, &config.MetricsHistoryMiB)
	c.Flags().StringVar(&config.AuthenticationFile, authenticationFlag, "", "AuthenticationConfiguration `FILE` (apiserver.config.k8s.io/v1) that lists the trusted OIDC issuers; changes apply within seconds")
	addKeyFiles(c, &config.KeyFiles)
	c.Flags().StringVar(&config.ManifestsDir, "manifests-dir", "/etc/muster/manifests", "`DIR` with manifests that the server applies at startup and when they change; an empty path disables applying")
	c.Flags().Uint16Var(&config.DashboardPort, "dashboard-port", apiserver.PortDashboard, "TCP `PORT` on which this server serves the dashboard over HTTPS, and which it reserves against host ports and load balancers; use the same port on all servers; 0 disables the dashboard")
	c.Flags().StringVar(&config.DashboardHost, "dashboard-host", "", "DNS `NAME` at which the ingress publishes the dashboard, with an ACME certificate; use the same value on all servers")
	c.Flags().StringVar(&config.DashboardIssuer, "dashboard-issuer", "letsencrypt", "`NAME` of the ACME issuer of the certificate for --dashboard-host")
	c.Flags().StringVar(&config.DashboardSecretsFile, "dashboard-oidc-secrets", "", "YAML `FILE` that maps OIDC issuer URLs to client secrets, for dashboard logins at providers that require a secret")
}

// addAuditFlags adds kube-apiserver's audit log flags.
func addAuditFlags(c *cobra.Command, config *apiserver.AuditConfig) {
	f := c.Flags()
	f.StringVar(&config.PolicyFile, "audit-policy-file", "", "audit Policy `FILE` (audit.k8s.io/v1) that selects the API requests to log")
	f.StringVar(&config.Path, "audit-log-path", "", "`FILE` to write the audit log to, as JSON lines, or - for standard output")
	f.IntVar(&config.MaxAge, "audit-log-maxage", 0, "days to keep rotated audit log files; 0 disables the limit")
	f.IntVar(&config.MaxBackups, "audit-log-maxbackup", 0, "number of rotated audit log files to keep; 0 disables the limit")
	f.IntVar(&config.MaxSize, "audit-log-maxsize", 100, "size in MiB at which the audit log file is rotated")
}

// authenticationFlag selects the file that lists the trusted OIDC issuers.
const authenticationFlag = "authentication-config"
