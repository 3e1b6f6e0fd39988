package sdk

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

// getAttempt limits each attempt of a Get, to leave time for another server. A partitioned server accepts
// calls but never responds.
const getAttempt = 5 * time.Second

// Get returns one object. The read is linearizable, and is retried while no server is available.
func Get[T AnyObject](ctx context.Context, c *Client, namespace, name string) (T, error) {
	return get[T](ctx, c, &apiv1.GetRequest{Key: key[T](namespace, name)})
}

func get[T AnyObject](ctx context.Context, c *Client, request *apiv1.GetRequest) (T, error) {
	obj, err := withRetry(ctx, c, shouldRetry, func(ctx context.Context) (T, error) {
		o, err := c.single(ctx, &apiv1.Call{Request: &apiv1.Call_Get{Get: request}}, min(c.callTimeout(ctx), getAttempt))
		return decoded[T](ctx, o, err)
	})
	if err == nil {
		return obj, nil
	}
	k := request.GetKey()
	return obj, wrap(err, "get", k.GetType(), k.GetNamespace(), k.GetName())
}

// Create creates an object and returns it as stored. It fails with 409 AlreadyExists if the name is taken.
// If only generateName is set, the server generates a name.
func Create[T AnyObject](ctx context.Context, c *Client, obj T, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, CreateOp(obj, opts...))
}

// Update replaces an object, except for its status. If the object has a resourceVersion, the update fails
// with 409 Conflict when the stored object has changed since.
func Update[T AnyObject](ctx context.Context, c *Client, obj T, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, UpdateOp(obj, opts...))
}

// UpdateStatus replaces only an object's status.
func UpdateStatus[T AnyObject](ctx context.Context, c *Client, obj T, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, UpdateStatusOp(obj, opts...))
}

// Patch patches an object. subresource is "" or "status", and patch is JSON of type pt. The server retries
// on concurrent changes, unless the patch sets a resourceVersion.
func Patch[T AnyObject](ctx context.Context, c *Client, namespace, name, subresource string, pt types.PatchType, patch []byte, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, PatchOp[T](namespace, name, subresource, pt, patch, opts...))
}

// MergePatch marshals patch to JSON and applies it as a merge patch (RFC 7386).
func MergePatch[T AnyObject](ctx context.Context, c *Client, namespace, name, subresource string, patch any, opts ...WriteOption) (T, error) {
	raw, err := json.Marshal(patch)
	if err != nil {
		var none T
		return none, wrap(err, "patch", TypeNameOf[T](), namespace, name)
	}
	return Patch[T](ctx, c, namespace, name, subresource, types.MergePatchType, raw, opts...)
}

// Delete deletes an object, or marks it for deletion if it terminates gracefully or has finalizers.
func Delete[T AnyObject](ctx context.Context, c *Client, namespace, name string, opts DeleteOptions) error {
	op := DeleteOp[T](namespace, name, opts)
	_, err := c.perform(ctx, op)
	return wrap(err, op.verb, op.typ, op.namespace, op.name)
}

func decoded[T AnyObject](ctx context.Context, o exchange.Object, err error) (T, error) {
	if err != nil {
		var none T
		return none, fromGRPC(ctx, err)
	}
	return decode[T](o)
}

// perform executes an operation and decodes the returned object.
func perform[T AnyObject](ctx context.Context, c *Client, op Operation) (T, error) {
	o, err := c.perform(ctx, op)
	if err == nil {
		return decode[T](o)
	}
	var none T
	return none, wrap(err, op.verb, op.typ, op.namespace, op.name)
}

// perform executes an operation, and retries it while that is safe.
func (c *Client) perform(ctx context.Context, op Operation) (exchange.Object, error) {
	if op.err != nil {
		return exchange.Object{}, op.err
	}
	if err := checkSize(op.size()); err != nil {
		return exchange.Object{}, err
	}
	end := time.Now().Add(c.timeout)
	if err := c.reach.awaitFirst(ctx); err != nil {
		return exchange.Object{}, err
	}
	o, err := c.attempt(ctx, op)
	if err == nil || !op.shouldRetry(ctx, err) {
		return o, c.reach.explain(err)
	}
	same := op // Copy, so that op escapes to the heap only on a retry.
	o, err = retryUntil(ctx, end, same.shouldRetry, err, func(ctx context.Context) (exchange.Object, error) { return c.attempt(ctx, same) })
	return o, c.reach.explain(err)
}

func (c *Client) attempt(ctx context.Context, op Operation) (exchange.Object, error) {
	if op.warn != nil {
		return c.callWithWarnings(ctx, op)
	}
	o, err := c.single(ctx, calling(op.op), c.callTimeout(ctx))
	if err != nil {
		err = fromGRPC(ctx, err)
	}
	return o, err
}

// callWithWarnings uses a unary RPC, because the Exchange stream does not carry warnings.
func (c *Client) callWithWarnings(ctx context.Context, op Operation) (exchange.Object, error) {
	ctx, cancel := c.withDefaultTimeout(ctx)
	defer cancel()
	answer, err := c.unaryCall(ctx, calling(op.op))
	if err != nil {
		return exchange.Object{}, fromGRPC(ctx, err)
	}
	if w, ok := answer.(interface{ GetWarnings() []string }); ok {
		for _, text := range w.GetWarnings() {
			op.warn(text)
		}
	}
	o := answer.GetObject()
	return exchange.Object{TypeURL: o.GetTypeUrl(), Parts: [2][]byte{o.GetValue()}}, nil
}

func calling(op *apiv1.Operation) *apiv1.Call {
	return &apiv1.Call{Request: &apiv1.Call_Operation{Operation: op}}
}

// wrap adds the verb and the object to an error. API status errors already name the object and are shown to
// users verbatim, so they are returned unchanged.
func wrap(err error, verb, typ, namespace, name string) error {
	if err == nil || isAPIStatus(err) {
		return err
	}
	what := strings.TrimSuffix(verb+" "+typ+" "+fullName(namespace, name), " ")
	return fmt.Errorf("%s: %w", what, err)
}
