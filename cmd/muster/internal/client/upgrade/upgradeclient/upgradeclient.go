// Package upgradeclient implements the client side of `muster upgrade`: it uploads binaries, signs upgrade orders
// and reports progress. The upgrader on each machine does the work.
package upgradeclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Client controls upgrades as a kubeconfig's user.
type Client struct {
	access  kubeconfig.Access
	client  *sdk.Client
	cluster clusterv1.ClusterServiceClient
	out     io.Writer
}

// New returns a Client that prints its progress to out.
func New(access kubeconfig.Access, client *sdk.Client, out io.Writer) *Client {
	return &Client{access, client, clusterv1.NewClusterServiceClient(client.Conn()), out}
}

// Status is the cluster's view of an upgrade.
type Status struct {
	Board *upgradestatus.Board
	// Order is zero if there is no order, or if its signature is invalid; unsigned then holds the error.
	Order    order.Order
	unsigned error
	Machines []upgradestatus.Machine
	Level    uint32
	members  *clusterv1.ListMembersResponse
}

// Status reads the current order and the machines' reports.
func (u *Client) Status(ctx context.Context) (v Status, err error) {
	if v.members, err = memberclient.List(ctx, u.cluster, true); err != nil {
		return v, err
	}
	v.Level = max(v.members.GetLevel(), 1)
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if v.Board, err = upgradestatus.Read(ctx, u.client); err != nil {
		return v, err
	}
	if v.Board.Order != "" {
		v.Order, v.unsigned = order.Open(v.Board.Order, u.access)
	}
	v.Machines, err = v.Board.Survey(ctx, u.client, v.members.GetMembers())
	return v, err
}

// last returns the order to resubmit. It rejects a forged order, which must not get a valid signature that way.
func (v Status) last() (order.Order, error) {
	switch {
	case v.unsigned != nil:
		return v.Order, fmt.Errorf("%w; start again with `muster upgrade VERSION`", v.unsigned)
	case v.Board.Order == "":
		return v.Order, errors.New("no upgrade has been started; `muster upgrade VERSION` switches to any version that the machines have, including an older one")
	}
	return v.Order, nil
}

// submit signs and stores the order that next derives from the current status, and retries on a conflict.
func (u *Client) submit(ctx context.Context, next func(Status) (order.Order, error)) error {
	for {
		v, err := u.Status(ctx)
		if err != nil {
			return err
		}
		o, err := next(v)
		if err != nil {
			return err
		}
		if err := u.store(ctx, v, o); !upgradestatus.Overtaken(err) {
			return err
		}
	}
}

func (u *Client) store(ctx context.Context, v Status, o order.Order) (err error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	now, before := time.Now(), v.Board.Progress
	o.Serial, o.Expires = max(now.UnixMilli(), v.Order.Serial+1), now.Add(order.Life)
	if v.Board.Order, err = o.Sign(u.access.KeyPair); err != nil {
		return err
	}
	switch {
	case o.Aborted:
		v.Board.Progress = before.Stop("it was aborted", now)
	case len(o.Turns()) == 0:
		v.Board.Progress = upgradestatus.Progress{Phase: upgradestatus.Done, Since: now}
	default:
		v.Board.Progress = upgradestatus.Progress{Phase: upgradestatus.Running, Since: now}
	}
	if err := v.Board.Write(ctx, u.client, now); err != nil {
		return err
	}
	u.announce(v, o)
	if turn, ok := before.Turn(v.Order); ok && !turn.Server {
		return upgradestatus.Withdraw(ctx, u.client, turn.Name)
	}
	return nil
}

func (u *Client) announce(v Status, o order.Order) {
	var names []string
	for _, turn := range o.Turns() {
		names = append(names, turn.Name)
	}
	if o.Aborted || len(names) == 0 {
		return
	}
	u.printf("%s, in this order: %s", titleOf(o), strings.Join(names, ", "))
	if warning := unhealthyWarning(o, v.Machines); warning != "" {
		u.printf("%s", warning)
	}
	voters := 0
	for _, m := range v.members.GetMembers() {
		if m.GetVoter() {
			voters++
		}
	}
	if voters < 3 && len(o.Servers) > 0 {
		u.printf("With fewer than three voters, the API is unavailable while a server restarts. Pods keep running.")
	}
}

func (u *Client) printf(format string, args ...any) {
	_, _ = io.WriteString(u.out, fmt.Sprintf(format, args...)+"\n")
}
