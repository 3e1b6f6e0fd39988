package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/crashloop"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	"github.com/musterhq/muster/services/apiserver"
)

// loopback is the default address for all members except nodes.
const loopback = "127.0.0.1"

// runChecks queries a member with its own certificate, so it needs only read access to the data directory.
func (m member) runChecks(ctx context.Context, host string) Report {
	if m.Kind == datadir.Node {
		return Report{Part: "node", Name: m.Name, Checks: m.checkNode(ctx, host)}
	}
	for _, r := range component.All() {
		if r.Service == m.Service {
			serves := m.serves(ctx, r.Pair, memberaddr.Join(cmp.Or(host, loopback), r.Port), pki.IsUser(r.Identity(m.Name).User))
			return Report{Part: m.Service, Name: m.Name, Checks: []Check{serves}}
		}
	}
	serves := m.serves(ctx, provision.ServerPair, memberaddr.Join(cmp.Or(host, loopback), memberaddr.GRPCPort), pki.IsServer)
	checks := []Check{serves, m.checkDisk()}
	if crashes := crashloop.Recorded(m.Dir); crashes.HoldLeft() > 0 {
		// A failure, so that the upgrader rolls back a version that only runs because its controllers do not.
		checks = append(checks, Check{"controllers", Failed, crashes.Advice(m.Name) + "; last crash: " + crashes.Cause})
	}
	if backups, ok := QueryBackups(ctx, m.Member, host); ok {
		checks = append(checks, backups.Check)
	}
	return Report{Part: "server", Name: m.Name, Checks: checks}
}

// serves calls the gRPC health service.
func (m member) serves(ctx context.Context, pair, address string, check func(pki.Identity) error) Check {
	failed := func(err error) Check { return Check{"serving", Failed, err.Error()} }
	keys, err := join.LoadPair(m.Dir, pair)
	if err != nil {
		return failed(err)
	}
	conn, err := join.Connect(address, keys.PeerTLS(check, "h2"), nil)
	if err != nil {
		return failed(err)
	}
	defer conn.Close()
	response, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
	if err != nil {
		return failed(errors.New(errorText(address, err)))
	}
	if response.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		return failed(errors.New("running but not serving: " + whyNotServing(ctx, conn)))
	}
	return Check{"serving", OK, "at " + address}
}

// whyNotServing returns the member's own explanation. Only an API server has one.
func whyNotServing(ctx context.Context, conn grpc.ClientConnInterface) string {
	report, _ := supportv1.NewSupportServiceClient(conn).Report(ctx, &supportv1.ReportRequest{})
	for _, check := range report.GetChecks() {
		if check.GetStatus() == agentv1.HealthStatus_HEALTH_STATUS_FAILED {
			return check.GetMessage()
		}
	}
	return "check its log"
}

// checkDisk inspects the disk directly, because a server that cannot write does not respond.
func (m member) checkDisk() Check {
	if err := apiserver.CheckDiskSpace(m.Dir); err != nil {
		return Check{"disk", Warning, err.Error()}
	}
	return Check{"disk", OK, "has enough free space"}
}

// certificates only warns. An expired certificate that is in use fails the other checks.
func (m member) certificates() Check {
	all, err := certificates.OfMembers(m.Member)
	if err != nil {
		return Check{"certificates", Warning, err.Error()}
	}
	worst := certificates.Worst(all)
	if worst.Status != certificates.OK {
		return Check{"certificates", Warning, fmt.Sprintf("%s: %s", worst, worst.Remedy())}
	}
	return Check{"certificates", OK, worst.String()}
}

func (m member) checkNode(ctx context.Context, host string) []Check {
	failed := func(text string) []Check { return []Check{{"agent", Failed, text}} }
	host = cmp.Or(host, node.Address(m.Dir))
	if host == "" {
		return failed("the agent has not run yet: start it, or specify its address with --host")
	}
	keys, err := join.LoadPair(m.Dir, provision.NodePair)
	if err != nil {
		return failed(err.Error())
	}
	address := memberaddr.Join(host, nodelink.AgentPort)
	conn, err := join.Connect(address, keys.PeerTLS(pki.IsNode(m.Name), "h2"), nil)
	if err != nil {
		return failed(err.Error())
	}
	defer conn.Close()
	response, err := agentv1.NewAgentServiceClient(conn).Health(ctx, &agentv1.HealthRequest{})
	if err != nil {
		return failed(errorText(address, err))
	}
	return append([]Check{{"agent", OK, "at " + address}}, Checks(response.GetChecks())...)
}

// Checks converts the checks that a member reported.
func Checks(checks []*agentv1.HealthCheck) []Check {
	var out []Check
	for _, c := range checks {
		out = append(out, Check{c.GetName(), statusOf(c.GetStatus()), c.GetMessage()})
	}
	return out
}

func statusOf(s agentv1.HealthStatus) Status {
	switch s {
	case agentv1.HealthStatus_HEALTH_STATUS_OK:
		return OK
	case agentv1.HealthStatus_HEALTH_STATUS_WARNING:
		return Warning
	}
	return Failed
}

// errorText explains why a call failed.
func errorText(address string, err error) string {
	switch status.Code(err) {
	case codes.DeadlineExceeded:
		return fmt.Sprintf("timed out waiting for %s (--timeout)", address)
	case codes.Unavailable:
		return "the component on this machine does not respond: " + status.Convert(err).Message()
	}
	return status.Convert(err).Message()
}
