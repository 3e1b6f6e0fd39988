package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/sdk"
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
	return &agentv1.HealthResponse{Checks: a.checks(ctx)}, nil
}

func (a *Agent) checks(ctx context.Context) []*agentv1.HealthCheck {
	checks := []check{
		{"server", a.checkServer}, {"node", a.checkNode}, {"containerd", a.checkRuntime},
		{"network", a.checkNetwork}, {"proxy", a.checkProxy}, {"dns", a.checkDNS}, {"disk", a.checkDisk},
		{"volumes", a.checkVolumes},
	}
	if fault := a.hostFault(); fault.Reason != "" {
		checks = append(checks, check{"host", func(context.Context) (string, error) { return "", warning{errors.New(fault.Message)} }})
	}
	if a.uplink.Tunnelled() {
		checks = append(checks, check{"tunnel", a.checkTunnel})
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
func (a *Agent) self(ctx context.Context) (*corev1.Node, error) {
	return sdk.Get[*corev1.Node](ctx, a.client, "", a.cfg.NodeName)
}

func (a *Agent) checkServer(ctx context.Context) (string, error) {
	_, err := a.self(ctx)
	if join.Revoked(err) {
		return "", fmt.Errorf("%w: to rejoin, restart with --join and a new token from `muster token create`", join.ErrRevoked)
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return "", errors.New("no server responds: pods keep running, but the node receives no updates; run `muster doctor` to see which " +
			"servers are unreachable; if their addresses have changed, set server-address in muster.yaml and restart muster-agent")
	}
	return "reached at " + a.client.Server(), nil
}

func (a *Agent) checkNode(ctx context.Context) (string, error) {
	n, err := a.self(ctx)
	if apierrors.IsNotFound(err) {
		return "", fmt.Errorf("node %s is not registered", a.cfg.NodeName)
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

func (a *Agent) checkRuntime(ctx context.Context) (string, error) {
	version, err := a.cfg.Runtime.Version(ctx)
	if err != nil {
		return "", fmt.Errorf("not responding: is it running? (systemctl status containerd): %w", err)
	}
	return version, nil
}

func (a *Agent) checkNetwork(context.Context) (string, error) {
	if !a.network.Ready() {
		return "", errors.New("not set up yet: the agent's log shows what it is waiting for")
	}
	// A restart or a rollback would not help, so this is a warning. If the node is not Ready, checkNode fails.
	if problem := a.network.Health().Problem; problem.Reason != "" {
		return "", warning{errors.New(problem.Message)}
	}
	return "set up; `muster doctor` tests the traffic to other nodes", a.network.CNIError()
}

func (a *Agent) checkProxy(context.Context) (string, error) {
	if !a.network.Ready() || a.network.CNIError() != nil {
		return "", errors.New("waiting for the network")
	}
	svc, ok := a.services.Get(metav1.NamespaceDefault, apiService)
	mode := a.network.ProxyMode()
	if mode == "" {
		return "this network has no proxy", nil
	}
	if !ok {
		return "", warning{errors.New("not checked: the node has not seen the Service default/kubernetes")}
	}
	programmed, err := a.network.HasServiceRules(svc)
	if err != nil {
		return "", fmt.Errorf("read Service rules: %w", err)
	}
	if !programmed {
		return "", fmt.Errorf("the kernel has no rule for the API's cluster IP %s: run `muster explain service %s -n %s` for details",
			svc.Spec.ClusterIP, apiService, metav1.NamespaceDefault)
	}
	return mode + " has rules for the kubernetes Service", nil
}

func (a *Agent) checkDNS(ctx context.Context) (string, error) {
	name := apiService + "." + metav1.NamespaceDefault + ".svc." + a.cfg.ClusterDomain + "."
	answers, err := dns.Ask(ctx, a.cfg.ClusterDNS, name, false)
	if err != nil {
		return "", err
	}
	if err := a.network.DNSConfigError(); err != nil {
		return "", warning{err}
	}
	return fmt.Sprintf("%s returns %s for %s", a.cfg.ClusterDNS, answers[0], name), nil
}

func (a *Agent) checkDisk(context.Context) (string, error) {
	pressure, err := a.monitor.Measure()
	switch {
	case err != nil:
		return "", err
	case pressure.Disk:
		return "", warning{errors.New(pressure.FullDisk)}
	}
	return "no disk pressure", nil
}
