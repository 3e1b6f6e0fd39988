package sdk

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

// single performs a single-object call within timeout. It uses the Exchange stream, or a unary RPC if no
// stream is open.
func (c *Client) single(ctx context.Context, call *apiv1.Call, timeout time.Duration) (exchange.Object, error) {
	var o exchange.Object
	err := c.probe.during(ctx, func() (err error) {
		if c.probe.overdue.Load() != nil {
			return exchange.ErrNoStream // The unary call waits for the server.
		}
		o, err = c.calls.Do(ctx, call, timeout)
		return err
	})
	c.report.exchanged(ctx, call, err)
	if !errors.Is(err, exchange.ErrNoStream) {
		return o, err
	}
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := c.unaryCall(within, call)
	if status.Code(err) == codes.DeadlineExceeded && within.Err() != nil && ctx.Err() == nil {
		err = exchange.ErrExpired
	}
	a := answer.GetObject()
	return exchange.Object{TypeURL: a.GetTypeUrl(), Parts: [2][]byte{a.GetValue()}}, err
}

// callTimeout returns the time until ctx's deadline, or Config.CallTimeout if it has none.
func (c *Client) callTimeout(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return c.timeout
}

// objectResponse is implemented by the responses of all single-object RPCs.
type objectResponse interface{ GetObject() *anypb.Any }

// unaryCall performs the call as a unary RPC. The response's getters are safe to call even after an error.
func (c *Client) unaryCall(ctx context.Context, call *apiv1.Call) (answer objectResponse, err error) {
	if get := call.GetGet(); get != nil {
		return c.objects.Get(ctx, get)
	}
	switch op := call.GetOperation().GetRequest().(type) {
	case *apiv1.Operation_Create:
		answer, err = c.objects.Create(ctx, op.Create)
	case *apiv1.Operation_Update:
		answer, err = c.objects.Update(ctx, op.Update)
	case *apiv1.Operation_UpdateStatus:
		answer, err = c.objects.UpdateStatus(ctx, op.UpdateStatus)
	case *apiv1.Operation_Patch:
		answer, err = c.objects.Patch(ctx, op.Patch)
	case *apiv1.Operation_Delete:
		answer, err = c.objects.Delete(ctx, op.Delete)
	}
	return answer, err
}
