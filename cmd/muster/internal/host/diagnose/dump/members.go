package dump

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/support"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// requestTimeout limits the search for a responding server.
	requestTimeout = 10 * time.Second
	// maxConcurrentReports is how many members are queried at a time.
	maxConcurrentReports = 16
)

// member is a process of the cluster.
type member struct {
	part, name, address string
	priority            priority
}

// priority orders the members for collection.
type priority int

const (
	unhealthy priority = iota - 1
	healthy
	// Unreachable members come last: each may take the full timeout, and many could exhaust the dump's.
	unreachable
)

// cluster collects from the servers first, which matter most if time or space runs out.
func (d *Dump) cluster(ctx context.Context) {
	access, client, err := d.config.Connect()
	if err != nil {
		d.missing("the cluster", err)
		return
	}
	defer func() { _ = client.Close() }()
	d.progress("listing servers at %s", strings.Join(access.GRPC, " or "))
	c := connection{access: access, client: client}
	if c.members, err = d.members(ctx, client); err != nil {
		d.missing("the cluster", err)
		return
	}
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { d.statuses(ctx, c) })
	a := reportClient{supportv1.NewRelayServiceClient(client.Conn()), &support.Caller{KeyPair: access.KeyPair, Dial: access.Dial}}
	d.reports(ctx, a, d.servers(c))
	d.progress("listing nodes, workloads and events")
	d.reports(ctx, a, d.objects(ctx, client))
}

func (d *Dump) members(ctx context.Context, client *sdk.Client) ([]*clusterv1.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true}, grpc.WaitForReady(true))
	switch status.Code(err) {
	case codes.OK:
	case codes.PermissionDenied, codes.Unauthenticated:
		return nil, fmt.Errorf("the kubeconfig lacks administrator permissions: %s", errorText(err))
	default:
		return nil, fmt.Errorf("no server is responding: %s", errorText(err))
	}
	d.add("cluster/members.json", []byte(protojson.Format(list)+"\n"))
	return list.GetMembers(), nil
}

func (d *Dump) servers(c connection) []member {
	if !c.hasLeader() {
		d.addProblem(machines, "The cluster has no leader. Objects come from one server and may be stale.")
	}
	var out []member
	for _, m := range c.members {
		if state := m.GetState(); state > clusterv1.MemberState_MEMBER_STATE_HEALTHY {
			d.addProblem(machines, "server %s: %s", m.GetId(), nameOf(state, "MEMBER_STATE_"))
		}
		out = append(out, member{part: support.Server, name: m.GetId(), address: m.GetApiAddress()})
	}
	return out
}

// reports collects from the members in priority order.
func (d *Dump) reports(ctx context.Context, a reportClient, members []member) {
	var group errgroup.Group
	group.SetLimit(maxConcurrentReports)
	slices.SortStableFunc(members, func(a, b member) int { return cmp.Compare(a.priority, b.priority) })
	for _, m := range members {
		group.Go(func() error { d.report(ctx, a, m); return nil })
	}
	_ = group.Wait() // failures are in the summary
}

func (d *Dump) report(ctx context.Context, a reportClient, m member) {
	report, err := a.fetch(ctx, m)
	if err != nil {
		d.progress("%s %s: not collected", m.part, oneLine(m.name))
		d.missing(m.part+" "+m.name, err)
		return
	}
	dir := m.part + "/" + fileName(m.name) + "/"
	if d.recordMember(m, report, dir) {
		d.add(dir+"log.txt", d.log(report.GetLog()))
		d.add(dir+"goroutines.txt", report.GetGoroutines())
	}
	for component, metrics := range report.GetMetrics() {
		d.add(dir+"metrics-"+fileName(component)+".txt", metrics)
	}
	checked := health.Report{Part: m.part, Name: m.name, Checks: health.Checks(report.GetChecks())}
	d.noteHealth(checked)
	d.addJSON(dir+"health.json", checked)
	d.progress("%s %s: collected", m.part, oneLine(m.name))
}

// fileName escapes a name from another machine, to prevent path traversal.
func fileName(name string) string {
	if strings.Trim(name, ".") == "" {
		name = "_" + name
	}
	return url.PathEscape(name)
}

// reportClient reaches a member through a server or directly. From outside the cluster's network only a
// server is reachable, but that server may be partitioned from the member.
type reportClient struct {
	server supportv1.RelayServiceClient
	direct *support.Caller
}

func (a reportClient) fetch(ctx context.Context, m member) (*supportv1.ReportResponse, error) {
	request := &supportv1.RelayRequest{Part: m.part, Name: m.name, Address: m.address}
	relayed, cancel := context.WithTimeout(ctx, support.ReportTimeout+time.Second)
	defer cancel()
	answer, err := a.server.Relay(relayed, request)
	_, tunnelled := nodelink.TunnelledNode(m.address) // Only a server can reach such a node.
	if err != nil && status.Code(err) != codes.FailedPrecondition && !tunnelled && a.direct.KeyPair != nil {
		answer, err = a.direct.Relay(ctx, request)
	}
	if err != nil && ctx.Err() != nil {
		return nil, errTimeout
	}
	return answer.GetReport(), err
}
