package sdk

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

// ControllerHeader is the gRPC metadata key that carries the name given to AsController.
const ControllerHeader = "muster-controller"

// AsController returns a client that admission webhooks, admission policies and the audit log see as the
// given service account of kube-system, such as "deployment-controller". Servers honor the name only from
// the controller manager, and it changes no permission.
//
// The returned client shares c's connection, so closing one closes both.
func (c *Client) AsController(account string) *Client {
	if c == nil {
		return nil
	}
	if c.parent != nil {
		return c.parent.AsController(account)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.controllers[account]; ok {
		return known
	}
	derived := &Client{parent: c, account: account, conn: c.conn, report: c.report, probe: c.probe, links: c.links, reach: c.reach, timeout: c.timeout, shared: c.shared, observed: c.observed, log: c.log}
	derived.objects = apiv1.NewObjectServiceClient(derived.Conn())
	derived.calls = exchange.NewCaller(derived.objects)
	if c.controllers == nil {
		c.controllers = map[string]*Client{}
	}
	c.controllers[account] = derived
	return derived
}

// controllerConn adds ControllerHeader to every call.
type controllerConn struct {
	conn    grpc.ClientConnInterface
	account string
}

// Invoke implements grpc.ClientConnInterface.
func (c controllerConn) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	return c.conn.Invoke(metadata.AppendToOutgoingContext(ctx, ControllerHeader, c.account), method, request, reply, opts...)
}

// NewStream implements grpc.ClientConnInterface.
func (c controllerConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.conn.NewStream(metadata.AppendToOutgoingContext(ctx, ControllerHeader, c.account), desc, method, opts...)
}
