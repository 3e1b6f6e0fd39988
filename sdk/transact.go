package sdk

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// MaxOperations is the maximum number of operations in a transaction.
const MaxOperations = 1000

// Transact applies the operations atomically. Each operation sees the effects of the earlier ones. It
// returns the objects in order: as stored, or in their last state for a deletion. Use [Transaction] for
// more convenient access to the results.
//
// If an operation is rejected, the error is a [*RefusedError]. An error that wraps [ErrAnswerTooLarge]
// means that the transaction was applied but the objects do not fit in a response.
func (c *Client) Transact(ctx context.Context, ops ...Operation) ([]*anypb.Any, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	resp, err := c.transact(ctx, ops, &apiv1.TransactRequest{})
	return resp.GetObjects(), err
}

// transact adds the operations to a request, and sends the request.
func (c *Client) transact(ctx context.Context, ops []Operation, req *apiv1.TransactRequest) (*apiv1.TransactResponse, error) {
	req.Operations = make([]*apiv1.Operation, 0, len(ops))
	bytes := 0
	for _, o := range ops {
		if o.err != nil {
			return nil, fmt.Errorf("transact: %s: %w", o, o.err)
		}
		bytes += o.size()
		req.Operations = append(req.Operations, o.op)
	}
	if err := checkSize(bytes); err != nil {
		return nil, refused(err, ops)
	}
	idempotent := req.GetDryRun() || !slices.ContainsFunc(ops, func(o Operation) bool { return !o.idempotent() })
	mayRepeat := func(ctx context.Context, err error) bool {
		return isRetryLater(err) || (idempotent && shouldRetry(ctx, err))
	}
	resp, err := withRetry(ctx, c, mayRepeat, func(ctx context.Context) (*apiv1.TransactResponse, error) {
		ctx, cancel := c.withDefaultTimeout(ctx)
		defer cancel()
		resp, err := c.objects.Transact(ctx, req)
		return resp, fromGRPC(ctx, err)
	})
	switch {
	case err == nil:
		return resp, nil
	case isAPIStatus(err):
		return nil, refused(err, ops)
	}
	return nil, fmt.Errorf("transact %d operations (%s …): %w", len(ops), ops[0], err)
}

// TransactEach applies independent operations in as few transactions as possible. When an operation is
// rejected, it resends the others. It returns one error, or nil, per operation. If a response is lost, all
// operations of that transaction get the error.
func (c *Client) TransactEach(ctx context.Context, ops ...Operation) []error {
	out := make([]error, len(ops))
	at := make([]int, len(ops))
	for i := range at {
		at[i] = i
	}
	for chunk := range slices.Chunk(at, MaxOperations) {
		c.transactSome(ctx, ops, chunk, out)
	}
	return out
}

func (c *Client) transactSome(ctx context.Context, ops []Operation, at []int, out []error) {
	for len(at) > 0 {
		some := make([]Operation, len(at))
		for i, j := range at {
			some[i] = ops[j]
		}
		_, err := c.transact(ctx, some, &apiv1.TransactRequest{OmitObjects: true})
		if err == nil || errors.Is(err, ErrAnswerTooLarge) {
			return
		}
		refused, named := RefusedOperation(err)
		switch {
		case named && refused < len(at):
			out[at[refused]] = err
			at = slices.Concat(at[:refused], at[refused+1:])
		case len(at) == 1 || OutcomeUnknown(err) || IsRetryable(err):
			for _, j := range at {
				out[j] = err
			}
			return
		default:
			// The error names no operation, so bisect to find it.
			c.transactSome(ctx, ops, at[:len(at)/2], out)
			at = at[len(at)/2:]
		}
	}
}
