package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/crashloop"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/projectworker"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/metrics"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// validityInterval is how often a running server compares its certificates with the clock.
const validityInterval = 30 * time.Second

// Config configures a server.
type Config struct {
	Identity
	// Join is the join token. Without a token or an identity in the data directory, a new cluster is created.
	Join string
	// NonVoter joins the server as a permanent non-voter.
	NonVoter bool
	// RemoveDeadAfter is how long a voter must be unreachable before a new server replaces it; 0 means never.
	RemoveDeadAfter time.Duration
	// RaiseLevelAfter is how long all servers must have supported a higher feature
	// level before the cluster is raised to it; 0 waits for an administrator.
	RaiseLevelAfter time.Duration
	// DefaultTolerations configures how long pods tolerate a failed node.
	DefaultTolerations apiserver.DefaultTolerations
	// ServiceAccounts configures new ServiceAccount tokens.
	ServiceAccounts apiserver.ServiceAccountOptions
	// NoSeccompDefault makes all nodes run containers without a seccomp profile unconfined.
	NoSeccompDefault bool
	// MetricsHistoryMiB limits the disk space of the server's metrics history; 0 disables and deletes it.
	MetricsHistoryMiB uint32
	// DashboardPort is the port of the dashboard; 0 disables it.
	DashboardPort uint16
	// DashboardHost, if not empty, publishes the dashboard through the ingress, with a certificate from DashboardIssuer.
	DashboardHost, DashboardIssuer string
	// Audit configures audit logging.
	Audit apiserver.AuditConfig
	// Backups configures the schedule and destinations of automatic backups.
	Backups apiserver.BackupConfig
	// Eviction has the thresholds of this machine's node, which histories and backups to a directory stay above.
	Eviction pressure.Settings
	// History holds the retention limits of the change journal.
	History apiserver.HistoryConfig
	// AuthenticationFile, if not empty, configures the OIDC issuers.
	AuthenticationFile string
	// DashboardSecretsFile is the path of a YAML map from OIDC issuer URLs to client secrets, or empty.
	DashboardSecretsFile string
	// ManifestsDir holds manifests that the server applies; none if empty.
	ManifestsDir string
	// Flags returns the server's own values of the cluster's settings; see apiserver.Config.
	Flags func() (settings.Values, error)
	// Roles run in this process alongside the apiserver.
	Roles []component.Role
	// Disable lists the disabled components, from settings.Components.
	Disable []string
	// LoadBalancerPool contains the addresses that the controller manager assigns to Services.
	LoadBalancerPool lbpool.Pool
	// TerminatedPodThreshold is how many terminated pods the controller manager keeps; 0 keeps all.
	TerminatedPodThreshold int
	// Ready, if not nil, is called once the server is serving.
	Ready  func()
	Logger *slog.Logger
}

// Run runs the server until ctx ends.
func Run(ctx context.Context, config Config) error {
	m, err := config.ensure(ctx, config.Logger, config.Join, config.NonVoter)
	if err != nil {
		return err
	}
	if err := component.CheckPool(config.LoadBalancerPool, m.Networking); err != nil {
		return err
	}
	s := &controlPlane{config: config, membership: m, pairs: map[string]*pki.KeyPair{}, logger: config.Logger.With("component", "server")}
	s.settings = settings.NewLive()
	s.servers.Store(&m.APIAddresses)
	s.crashes, s.rolesStarted = crashloop.New(config.DataDir), make(chan struct{})
	if err := s.load(); err != nil {
		return err
	}
	return s.run(ctx)
}

// runRoles runs the scheduler and the controller manager, each with its own client identity. Each elects a
// leader among the servers.
func (s *controlPlane) runRoles(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	shared := new(sdk.Shared)
	for _, r := range s.config.Roles {
		group.Go(func() error {
			return superviseRole(ctx, s.logger.With("role", r.Name), func(ctx context.Context) error {
				return r.Run(ctx, component.Instance{
					Identity: s.membership.Name, Own: s.pairs[r.Pair], Serving: s.own, Servers: s.apiAddresses(),
					Networking: s.membership.Networking, Disable: s.config.Disable,
					LoadBalancerPool: s.config.LoadBalancerPool, TerminatedPodThreshold: s.config.TerminatedPodThreshold, Shared: shared, Gatherers: &s.gatherers, Logger: s.config.Logger,
					UnreachableSeconds: s.config.DefaultTolerations.Unreachable, Settings: s.settings, Peers: s,
				})
			})
		})
	}
	return group.Wait()
}

// Alone implements election.Peers. If the process of the only server fails, no instance of a role can take over.
func (s *controlPlane) Alone() bool { return len(s.apiserver.RaftAddresses()) == 1 }

// controlPlane is the roles of one server and their identities.
type controlPlane struct {
	config         Config
	membership     join.Membership
	authority      *pki.CA
	own            *pki.KeyPair
	pairs          map[string]*pki.KeyPair // of all roles, whether they run here or not
	apiserver      *apiserver.Server
	settings       *settings.Live
	servers        atomic.Pointer[[]string] // gRPC addresses of all servers known
	notReadyReason atomic.Pointer[string]   // why this server is not ready yet
	gatherers      support.Gatherers
	crashes        *crashloop.Guard
	rolesStarted   chan struct{}        // closed when no hold delays the roles
	metrics        *prometheus.Registry // of the apiserver and the relay
	logger         *slog.Logger
}

func (s *controlPlane) load() error {
	member := datadir.Member{Membership: s.membership, Kind: datadir.Server, Dir: s.config.DataDir}
	if err := certificates.Repair(member, s.config.addresses(), s.repaired); err != nil {
		return err
	}
	authority, err := pki.LoadCA(join.PKIDir(s.config.DataDir))
	if err != nil {
		return s.identityError(err)
	}
	for _, name := range []string{provision.ServerPair, provision.SchedulerPair, provision.ControllerManagerPair} {
		pair, err := join.LoadPair(s.config.DataDir, name)
		if err != nil {
			return s.identityError(err)
		}
		s.pairs[name] = pair
	}
	s.own, s.authority = s.pairs[provision.ServerPair], authority
	if err := s.readdress(authority); err != nil {
		return err
	}
	s.updateKubeconfigServers(s.membership.APIAddresses)
	serviceAccountKey, err := provision.ServiceAccountKey(s.config.DataDir)
	if err != nil {
		return s.identityError(err)
	}
	ring, err := s.membership.Keyring(s.config.DataDir)
	if err != nil {
		return err
	}
	keys := &keyManager{controlPlane: s, member: s.membership, ring: ring}
	if err := s.checkLog(); err != nil {
		return err
	}
	s.metrics = metrics.New()
	s.apiserver, err = apiserver.New(apiserver.Config{
		Name: s.membership.Name, DataDir: s.config.DataDir, AdvertiseAddress: s.config.AdvertiseAddress, ExternalIP: s.config.ExternalIP,
		KeyFiles:  s.config.KeyFiles,
		Authority: authority, KeyPair: s.own, ServiceAccountKeyPEM: serviceAccountKey,
		ClusterID: s.membership.ClusterID, Bootstrap: s.membership.Bootstrap, Networking: s.membership.Networking,
		NonVoter: s.membership.NonVoter, Epoch: s.membership.Epoch, RemoveDeadAfter: s.config.RemoveDeadAfter,
		RaiseLevelAfter:    s.config.RaiseLevelAfter,
		DefaultTolerations: s.config.DefaultTolerations,
		ServiceAccounts:    s.config.ServiceAccounts,
		NoSeccompDefault:   s.config.NoSeccompDefault,
		Audit:              s.config.Audit,
		Gatherers:          &s.gatherers,
		Metrics:            s.metrics,
		MetricsHistoryMiB:  s.config.MetricsHistoryMiB,
		Eviction:           s.config.Eviction.DiskThreshold(),
		DashboardPort:      s.config.DashboardPort,
		DashboardHost:      s.config.DashboardHost,
		DashboardIssuer:    s.config.DashboardIssuer,
		ProjectWorker:      projectworker.Run,
		Settings:           s.settings,
		Flags:              s.config.Flags,
		CheckSettings:      s.checkSettings,
		Backups:            s.config.backups(),
		History:            s.config.History,
		Hold:               s.apiHold(),
		ActedOn:            actedOn(),
		NoLocalStorage:     slices.Contains(s.config.Disable, settings.LocalStorage),
		CustomMetrics:      !slices.Contains(s.config.Disable, settings.CustomMetrics),
		GossipKeyring:      ring, KeepKeys: keys.apply, GossipSeeds: s.others(s.membership.GossipAddresses),
		GossipListen: memberaddr.Join(wildcardAddress(s.config.AdvertiseAddress), memberaddr.GossipPort),
		Logger:       s.config.Logger,

		AuthenticationFile:   s.config.AuthenticationFile,
		DashboardSecretsFile: s.config.DashboardSecretsFile,
	})
	if err != nil {
		return err
	}
	return s.markStarted()
}

// wildcardAddress returns the unspecified address of the same IP family.
func wildcardAddress(address string) string {
	if a, err := netip.ParseAddr(address); err == nil && a.Is6() {
		return netip.IPv6Unspecified().String()
	}
	return netip.IPv4Unspecified().String()
}

func (s *controlPlane) repaired(file string, cause error) {
	s.logger.Warn("unusable certificate was replaced", "file", file, "error", cause)
}

// reissueInvalid replaces certificates that a clock jump has invalidated, until ctx ends. No server would
// accept them for a renewal.
func (s *controlPlane) reissueInvalid(ctx context.Context) error {
	for wait.Sleep(ctx, validityInterval) {
		for name, pair := range s.pairs {
			if cause := pair.CheckDates(); cause != nil && s.authority.CheckDates() == nil {
				if _, err := pair.Reissue(s.authority); err != nil {
					s.logger.Warn("certificate renewal failed; will retry", "user", pair.Identity().User, "error", err)
					continue
				}
				s.repaired(filepath.Join(join.PKIDir(s.config.DataDir), name+".crt"), cause)
			}
		}
	}
	return nil
}

// identityError adds a remedy to an error from reading the server's identity.
func (s *controlPlane) identityError(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: run the server as the user who owns %s", err, s.config.DataDir)
	}
	return fmt.Errorf("%w: the server's identity is damaged; %s", err, certificates.SharedRemedy)
}

func (s *controlPlane) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { s.crashes.Run(ctx, s.rolesStarted, s.logger); return nil })
	group.Go(func() error { return s.apiserver.Run(ctx) })
	group.Go(func() error {
		if err := s.awaitMembership(ctx); err != nil {
			return err
		}
		if err := s.markEntered(); err != nil {
			return err
		}
		group.Go(func() error { return s.watchMembership(ctx) })
		group.Go(func() error { return s.keepServers(ctx) })
		group.Go(func() error { return s.runRelay(ctx) })
		group.Go(func() error { return s.applyManifests(ctx) })
		s.logger.Info("server is ready", "name", s.membership.Name, "kubernetes", memberaddr.Join(s.config.AdvertiseAddress, memberaddr.RESTPort))
		if s.config.Ready != nil {
			s.config.Ready()
		}
		s.awaitHold(ctx)
		if ctx.Err() != nil {
			return nil
		}
		return s.runRoles(ctx)
	})
	for _, pair := range s.pairs {
		group.Go(func() error {
			return join.KeepRenewed(ctx, s.config.Logger, pair, join.Servers{Addresses: s.apiAddresses, KeyPair: pair})
		})
	}
	group.Go(func() error { return certificates.Maintain(ctx, s.config.Logger, s.config.DataDir, s.pairs) })
	group.Go(func() error { return s.reissueInvalid(ctx) })
	group.Go(func() error { return s.followTLSNames(ctx) })
	err := group.Wait()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
