// Package ipvs implements the service proxy with IPVS. Each Service port is a virtual server, whose address
// is assigned to a dummy interface.
package ipvs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/moby/ipvs"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conntrack"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/agent/network/sysctl"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// recheck is how often a Sync with changes also reads back the kernel's state of unchanged services. A Sync
// without changes is a repair, and always does.
const recheck = 20 * time.Second

// guard enforces loadBalancerSourceRanges before IPVS takes the packets.
var guard = nftables.Guard{Family: nft.IPv4}

// Config configures an Applier.
type Config struct {
	// Sysctls records the original values of the sysctls that are changed.
	Sysctls sysctl.Journal
	// Ledger is shared within the network namespace; nil creates a private one.
	Ledger *nft.Ledger
	Logger *slog.Logger
}

// Applier owns the virtual servers on Service addresses, those that it created on node addresses, the
// interface "muster-ipvs" and the table "muster-proxy". It works in the network namespace of the thread that
// created it.
type Applier struct {
	handle  *ipvs.Handle
	table   *nft.Table
	sysctls sysctl.Journal
	// inCluster handles the services for in-cluster clients, because a virtual server cannot choose endpoints
	// by client.
	inCluster *nftables.InCluster

	last    proxy.Rules
	wanted  map[frontend]server // of the last Sync
	made    map[string]bool     // mirrors setMade; nil until read
	have    *kernelState        // nil if unknown
	settled map[frontend]server // in sync with the kernel, with no draining endpoints
	checked time.Time

	// These fields serve Affected and Poll, which run concurrently with Sync.
	socket   *os.File
	vips     atomic.Pointer[map[netip.Addr]bool] // the interface's addresses; nil before the first Sync
	expected atomic.Int64                        // the number of virtual servers; 0 during a Sync
}

// kernelState is the kernel's current state of the objects that we own.
type kernelState struct {
	device  int // link index; a recreated interface has no addresses yet
	servers map[frontend]*ipvs.Service
	bound   map[netip.Addr]bool // addresses on the device
}

// New checks that the kernel has IPVS and nftables.
func New(cfg Config) (proxy.Applier, error) {
	if cfg.Logger == nil {
		return nil, errors.New("new ipvs applier: logger is required")
	}
	if _, err := proxy.Detect(proxy.ModeIPVS); err != nil {
		return nil, err
	}
	if cfg.Ledger == nil { // Both tables must share one.
		cfg.Ledger = &nft.Ledger{}
	}
	logger := cfg.Logger.With("component", "proxy-ipvs")
	table, err := nft.NewTable(proxy.Table, logger, append(sets(), guard.Set())...)
	if err != nil {
		return nil, fmt.Errorf("new ipvs applier: %w", err)
	}
	table.Share(cfg.Ledger)
	inCluster, err := nftables.NewInCluster(nftables.Config{Ledger: cfg.Ledger, Logger: cfg.Logger})
	if err != nil {
		return nil, fmt.Errorf("new ipvs applier: %w", err)
	}
	handle, err := ipvs.New("")
	if err != nil {
		return nil, fmt.Errorf("new ipvs applier: %w", err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		handle.Close()
		return nil, fmt.Errorf("new ipvs applier: %w", err)
	}
	a := &Applier{handle: handle, table: table, inCluster: inCluster, sysctls: cfg.Sysctls, settled: map[frontend]server{}}
	a.socket = os.NewFile(uintptr(fd), "ipvs")
	a.expect(0)
	return a, nil
}

// Mode implements proxy.Applier.
func (a *Applier) Mode() string { return proxy.ModeIPVS }

// Sync implements proxy.Applier. A virtual server is added before its address, and removed after it.
func (a *Applier) Sync(ctx context.Context, rules proxy.Rules) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	a.expected.Store(0)
	if err := a.inCluster.Around(rules, a.sync); err != nil {
		a.have, a.settled = nil, map[frontend]server{}
		return fmt.Errorf("sync ipvs: %w", err)
	}
	a.expect(len(a.have.servers))
	if err := conntrack.DeleteStale(a.last, rules); err != nil {
		return err
	}
	a.last = rules
	return nil
}

func (a *Applier) sync(rules proxy.Rules) error {
	if err := configureKernel(a.sysctls); err != nil {
		return err
	}
	link, err := ensureDevice()
	if err != nil {
		return err
	}
	servers, vips := plan(rules)
	a.vips.Store(&vips)
	due := time.Since(a.checked) > recheck
	if due {
		a.settled = map[frontend]server{}
	}
	if due || a.have == nil || a.have.device != link.Attrs().Index || maps.EqualFunc(servers, a.wanted, server.equal) {
		if err := a.read(link, servers, rules.ServiceCIDR); err != nil {
			return err
		}
	}
	a.wanted = servers
	a.record(servers, a.have.servers)
	holds := content(a.table, rules, a.made)
	guard.AddTo(&holds, a.table, rules)
	if err := a.table.Apply(holds); err != nil {
		return err
	}
	for f, want := range servers {
		if err := a.ensure(f, want); err != nil {
			return fmt.Errorf("virtual server %s:%d: %w", f.addr, f.port, err)
		}
	}
	if err := errors.Join(addAddresses(link, a.have.bound, vips), removeAddresses(link, a.have.bound, vips)); err != nil {
		return err
	}
	a.have.bound = vips
	for f, v := range a.have.servers {
		if _, ok := servers[f]; ok {
			continue
		}
		delete(a.settled, f)
		if err := a.handle.DelService(v); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("delete virtual server %s:%d: %w", f.addr, f.port, err)
		}
		delete(a.have.servers, f)
	}
	if due { // Set afterwards, because the first sync is slow.
		a.checked = time.Now()
	}
	return nil
}

// read loads the kernel's current state.
func (a *Applier) read(link netlink.Link, wanted map[frontend]server, services netip.Prefix) error {
	bound, err := addresses(link)
	if err != nil {
		return err
	}
	present, err := a.present(func(f frontend) bool {
		_, ok := wanted[f]
		return ok || services.Contains(f.addr)
	})
	if err != nil {
		return err
	}
	a.have = &kernelState{device: link.Attrs().Index, servers: present, bound: bound}
	return nil
}

// ensure creates or updates one virtual server.
func (a *Applier) ensure(f frontend, want server) error {
	have, v := a.have.servers[f], virtual(f, want)
	if have == nil {
		delete(a.settled, f)
		// Adopt a virtual server that was created since the last read.
		if err := a.handle.NewService(v); errors.Is(err, unix.EEXIST) {
			have = &ipvs.Service{}
		} else if err != nil {
			return fmt.Errorf("add: %w", err)
		}
	}
	if have != nil && !sameSettings(have, v) {
		if err := a.handle.UpdateService(v); err != nil {
			return fmt.Errorf("change: %w", err)
		}
	}
	a.have.servers[f] = v
	if known, ok := a.settled[f]; ok && known.equal(want) {
		return nil
	}
	delete(a.settled, f)
	settled, err := a.syncDestinations(f, v, want)
	if err == nil && settled {
		a.settled[f] = want
	}
	return err
}

// Cleanup implements proxy.Applier.
func (a *Applier) Cleanup(context.Context) error {
	a.expected.Store(0)
	var errs []error
	// No rules are available here, so take the Service addresses from the interface.
	link, err := ensureDevice()
	errs = append(errs, err)
	bound := map[netip.Addr]bool{}
	if err == nil {
		bound, err = addresses(link)
		errs = append(errs, err)
	}
	present, err := a.present(func(f frontend) bool { return bound[f.addr] })
	errs = append(errs, err)
	for _, v := range present {
		errs = append(errs, a.handle.DelService(v))
	}
	a.have, a.settled, a.last, a.made = nil, map[frontend]server{}, proxy.Rules{}, nil
	errs = append(errs, removeDevice(), a.table.Delete(), a.inCluster.Remove())
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("clean up ipvs: %w", err)
	}
	return nil
}
