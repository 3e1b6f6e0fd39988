package component

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/leaseholder"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/enroll"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/egress"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

// Config configures a standalone instance of a role, outside any server process.
type Config struct {
	// Name of the instance; defaults to the hostname.
	Name string
	// AdvertiseAddress is the IP address for administrators; defaults to that of the default route.
	AdvertiseAddress string
	DataDir          string
	// Join is the join token. It is not needed once the directory contains an identity.
	Join string
	// Disable lists the disabled components of the controller manager.
	Disable []string
	// LoadBalancerPool contains the addresses that the controller manager assigns to Services.
	LoadBalancerPool lbpool.Pool
	// TerminatedPodThreshold is how many terminated pods the controller manager keeps; 0 keeps all.
	TerminatedPodThreshold int
	// UnreachableSeconds is the value of --default-unreachable-toleration-seconds, or nil.
	UnreachableSeconds *int64
	// Flags are the cluster settings that the flags set.
	Flags  settings.Values
	Logger *slog.Logger
}

// RunApart runs a role as a standalone process until ctx ends. The process joins with a token for its role,
// receives a certificate for that role but no cluster secrets, and renews the certificate automatically.
func (r Role) RunApart(ctx context.Context, c Config) error {
	address, err := provision.HostAddress("advertise-address", c.AdvertiseAddress, provision.AddressHints{Servers: provision.KnownServers(c.DataDir, c.Join)})
	if err != nil {
		return err
	}
	self, err := enroll.Ensure(ctx, enroll.Request{Kind: r.Kind, Name: c.Name, DataDir: c.DataDir, Token: c.Join, Logger: c.Logger})
	if err != nil {
		return err
	}
	if err := CheckPool(c.LoadBalancerPool, self.Networking); err != nil {
		return err
	}
	release, err := lock.Take(self.DataDir)
	if err != nil {
		return fmt.Errorf("%s %s: %w", r.Name, self.Name, err)
	}
	defer release()
	err = r.runAs(ctx, c, self, memberaddr.Join(address.String(), r.Port))
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

func (r Role) runAs(ctx context.Context, c Config, self *enroll.Member, address string) error {
	var known atomic.Pointer[join.Membership]
	known.Store(&self.Membership)
	defer egress.Exclude(func() egress.Cluster {
		own := egress.Cluster{CIDRs: append(self.Networking.PodCIDRs(), self.Networking.ServiceCIDRs()...), Domain: self.Networking.Domain}
		own.AddServers(known.Load().APIAddresses)
		return own
	})()
	group, ctx := errgroup.WithContext(ctx)
	servers := join.Servers{Addresses: func() []string { return known.Load().APIAddresses }, KeyPair: self.KeyPair}
	group.Go(func() error { return join.KeepRenewed(ctx, c.Logger, self.KeyPair, servers) })
	group.Go(func() error {
		return certificates.Maintain(ctx, c.Logger, self.DataDir, map[string]*pki.KeyPair{r.Pair: self.KeyPair})
	})
	group.Go(func() error {
		return r.Run(ctx, Instance{
			Identity: leaseholder.Identity(self.Name, address),
			Own:      self.KeyPair, Serving: self.KeyPair, Servers: self.APIAddresses, Networking: self.Networking, Disable: c.Disable,
			LoadBalancerPool: c.LoadBalancerPool, TerminatedPodThreshold: c.TerminatedPodThreshold, UnreachableSeconds: c.UnreachableSeconds, Logger: c.Logger,
			Flags: c.Flags,
			Client: func(ctx context.Context, client *sdk.Client) error {
				group.Go(func() error {
					holder := join.Holder{DataDir: self.DataDir, Membership: self.Membership, KeyPair: self.KeyPair, Renewer: servers}
					return join.KeepKeys(ctx, c.Logger, holder, rotationv1.NewRotationServiceClient(client.Conn()))
				})
				return join.KeepServers(ctx, c.Logger, self.DataDir, "", self.Membership, clusterv1.NewClusterServiceClient(client.Conn()),
					func(m join.Membership) { known.Store(&m) })
			},
		})
	})
	return group.Wait()
}
