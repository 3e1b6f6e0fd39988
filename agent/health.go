package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/network/uplink"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/diskhealth"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// checkTimeout is shorter than the timeout of `muster health`.
const checkTimeout = 2 * time.Second

// apiService is a Service that exists in every cluster.
const apiService = "kubernetes"

// Health runs the node's health checks.
func (s *service) Health(ctx context.Context, _ *agentv1.HealthRequest) (*agentv1.HealthResponse, error) {
	a := s.agent
	user, _ := access.UserFrom(ctx)
	if name := (pki.Identity{User: user.Name, Groups: user.Groups}).NodeName(); name != "" && name != a.cfg.NodeName {
		return nil, status.Errorf(codes.PermissionDenied, "node %s may not query the health of node %s", name, a.cfg.NodeName)
	}
	return &agentv1.HealthResponse{Checks: a.health.checks(ctx)}, nil
}

// healthChecker runs the checks of `muster health` on the node's components.
type healthChecker struct {
	nodeName      string
	dataDir       string
	clusterDomain string
	clusterDNS    netip.Addr
	servers       func() []string
	client        *sdk.Client
	services      *informer.Informer[*corev1.Service]
	runtime       runtime.Runtime
	network       *network.Manager
	uplink        *uplink.Uplink
	monitor       *pressure.Monitor
	disks         *diskhealth.Monitor
	snapshots     *snapshot.Manager
	host          *hostInspector
}

func (a *Agent) newHealthChecker() *healthChecker {
	c := &a.cfg
	return &healthChecker{
		nodeName: c.NodeName, dataDir: c.DataDir, clusterDomain: c.ClusterDomain, clusterDNS: c.ClusterDNS, servers: c.CurrentServers,
		client: a.client, services: a.services, runtime: c.Runtime, network: a.network, uplink: a.uplink,
		monitor: a.monitor, disks: a.disks, snapshots: a.snapshots, host: a.host,
	}
}

func (h *healthChecker) checks(ctx context.Context) []*agentv1.HealthCheck {
	checks := []check{
		{"server", h.checkServer}, {"node", h.checkNode}, {"containerd", h.checkRuntime},
		{"network", h.checkNetwork}, {"proxy", h.checkProxy}, {"dns", h.checkDNS}, {"disk", h.checkDisk},
		{"volumes", h.checkVolumes},
	}
	if fault := h.host.fault(); fault.Reason != "" {
		checks = append(checks, check{"host", func(context.Context) (string, error) { return "", warning{errors.New(fault.Message)} }})
	}
	if h.uplink.Tunnelled() {
		checks = append(checks, check{"tunnel", h.checkTunnel})
	}
	return checkAll(ctx, checks)
}

// check is one health check. Its error gives the problem and the remedy.
type check struct {
	name string
	run  func(context.Context) (string, error)
}

// warning is the error of a component that is degraded but works.
type warning struct{ error }

// checkAll runs the checks concurrently, so that a hanging check does not hide the others.
func checkAll(ctx context.Context, checks []check) []*agentv1.HealthCheck {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	out := make([]*agentv1.HealthCheck, len(checks))
	var group sync.WaitGroup
	for i, c := range checks {
		group.Go(func() {
			message, err := c.run(ctx)
			out[i] = &agentv1.HealthCheck{Name: c.name, Status: agentv1.HealthStatus_HEALTH_STATUS_OK, Message: message}
			if err != nil {
				out[i].Status, out[i].Message = agentv1.HealthStatus_HEALTH_STATUS_FAILED, err.Error()
			}
			if errors.As(err, &warning{}) {
				out[i].Status = agentv1.HealthStatus_HEALTH_STATUS_WARNING
			}
		})
	}
	group.Wait()
	return out
}

// self reads this node's Node from a server.
func (h *healthChecker) self(ctx context.Context) (*corev1.Node, error) {
	return sdk.Get[*corev1.Node](ctx, h.client, "", h.nodeName)
}

func (h *healthChecker) checkServer(ctx context.Context) (string, error) {
	_, err := h.self(ctx)
	if join.Revoked(err) {
		return "", fmt.Errorf("%w: to rejoin, restart with --join and a new token from `muster token create`", join.ErrRevoked)
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return "", errors.New("no server responds: pods keep running, but the node receives no updates; run `muster doctor` to see which " +
			"servers are unreachable; if their addresses have changed, set server-address in muster.yaml and restart muster-agent")
	}
	return "reached at " + h.client.Server(), nil
}

func (h *healthChecker) checkNode(ctx context.Context) (string, error) {
	n, err := h.self(ctx)
	if apierrors.IsNotFound(err) {
		return "", fmt.Errorf("node %s is not registered", h.nodeName)
	}
	if join.Revoked(err) {
		return "", warning{errors.New("unknown, because the servers reject this node's certificate")}
	}
	if err != nil {
		return "", warning{errors.New("unknown, because no server responds")}
	}
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue {
			return "", fmt.Errorf("registered, but not ready: %s", c.Message)
		}
	}
	if !node.IsReady(n) {
		return "", errors.New("registered, but not marked Ready yet")
	}
	return "registered and ready", nil
}

func (h *healthChecker) checkRuntime(ctx context.Context) (string, error) {
	version, err := h.runtime.Version(ctx)
	if err != nil {
		return "", fmt.Errorf("not responding: is it running? (systemctl status containerd): %w", err)
	}
	return version, nil
}

func (h *healthChecker) checkNetwork(context.Context) (string, error) {
	if !h.network.Ready() {
		return "", errors.New("not set up yet: the agent's log shows what it is waiting for")
	}
	// A restart or a rollback would not help, so this is a warning. If the node is not Ready, checkNode fails.
	if problem := h.network.Health().Problem; problem.Reason != "" {
		return "", warning{errors.New(problem.Message)}
	}
	return "set up; `muster doctor` tests the traffic to other nodes", h.network.CNIError()
}

func (h *healthChecker) checkProxy(context.Context) (string, error) {
	if !h.network.Ready() || h.network.CNIError() != nil {
		return "", errors.New("waiting for the network")
	}
	svc, ok := h.services.Get(metav1.NamespaceDefault, apiService)
	mode := h.network.ProxyMode()
	if mode == "" {
		return "this network has no proxy", nil
	}
	if !ok {
		return "", warning{errors.New("not checked: the node has not seen the Service default/kubernetes")}
	}
	programmed, err := h.network.HasServiceRules(svc)
	if err != nil {
		return "", fmt.Errorf("read Service rules: %w", err)
	}
	if !programmed {
		return "", fmt.Errorf("the kernel has no rule for the API's cluster IP %s: run `muster explain service %s -n %s` for details",
			svc.Spec.ClusterIP, apiService, metav1.NamespaceDefault)
	}
	return mode + " has rules for the kubernetes Service", nil
}

func (h *healthChecker) checkDNS(ctx context.Context) (string, error) {
	name := apiService + "." + metav1.NamespaceDefault + ".svc." + h.clusterDomain + "."
	answers, err := dns.Ask(ctx, h.clusterDNS, name, false)
	if err != nil {
		return "", err
	}
	if err := h.network.DNSConfigError(); err != nil {
		return "", warning{err}
	}
	return fmt.Sprintf("%s returns %s for %s", h.clusterDNS, answers[0], name), nil
}

func (h *healthChecker) checkDisk(context.Context) (string, error) {
	if fault := diskFault(h.disks); fault.Reason != "" {
		return "", errors.New(fault.Message)
	}
	pressure, err := h.monitor.Measure()
	switch {
	case err != nil:
		return "", err
	case pressure.Disk:
		return "", warning{errors.New(pressure.FullDisk)}
	case h.monitor.Warning().Reason != "":
		return "", warning{errors.New(h.monitor.Warning().Message)}
	}
	return "no disk pressure", nil
}

// checkVolumes describes how volumes are captured, and warns while a volume cannot be.
func (h *healthChecker) checkVolumes(context.Context) (string, error) {
	if err := h.disks.Err(holdsVolumes); err != nil {
		return "", err
	}
	local := localVolumes(h.dataDir)
	if handles, err := local.Volumes(); err != nil || len(handles) == 0 {
		return "no local volumes", err
	}
	if err := h.snapshots.Problem(); err != nil {
		return "", warning{err}
	}
	switch h.snapshots.Method() {
	case snapshot.Subvolume:
		return "snapshots are btrfs subvolumes", nil
	case snapshot.Reflink:
		return "snapshots use reflinks, and pause their pods briefly", nil
	default:
		return "snapshots, backups and standbys need a full copy of each volume; for large or busy volumes, put " + local.Dir + " on btrfs or XFS", nil
	}
}

func (h *healthChecker) checkTunnel(context.Context) (string, error) {
	connected, err := h.uplink.Connected()
	if err != nil && connected > 0 {
		err = warning{err}
	}
	return fmt.Sprintf("connected to %d of %d servers", connected, len(h.servers())), err
}
