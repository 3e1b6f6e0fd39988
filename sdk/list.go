package sdk

import (
	"cmp"
	"context"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// pageSize is the default page size of All.
const pageSize = 500

// Page is the result of a list.
type Page[T AnyObject] struct {
	// Items are ordered by namespace and name.
	Items []T
	// ResourceVersion is the revision of the list. A watch that starts from it misses no change.
	ResourceVersion string
	// Continue is the token for the next page. It is empty on the last page.
	Continue string
	// Remaining is the number of items after this page.
	Remaining int64
}

// List returns the selected objects at one revision. The read is linearizable, and is retried while no
// server is available. Without a limit, List returns all objects, using several requests if necessary. With
// a limit, a page of large objects may have fewer items; only an empty Continue marks the last page.
func List[T AnyObject](ctx context.Context, c *Client, opts ListOptions) (*Page[T], error) {
	return list[T](ctx, c, opts, TypeNameOf[T](), false)
}

// unlimited is the limit sent to list all objects. A server may paginate only if a limit is set.
const unlimited = 1 << 30

func list[T AnyObject](ctx context.Context, c *Client, opts ListOptions, typ string, metadataOnly bool) (*Page[T], error) {
	if opts.Limit > 0 {
		return listPage[T](ctx, c, opts, typ, metadataOnly)
	}
	opts.Limit = unlimited
	if opts.ResourceVersion != "" && opts.ResourceVersionMatch == "" {
		// The default depends on whether a limit is set, so make it explicit.
		opts.ResourceVersionMatch = metav1.ResourceVersionMatchNotOlderThan
	}
	all, err := listPage[T](ctx, c, opts, typ, metadataOnly)
	for err == nil && all.Continue != "" {
		opts.Continue, opts.ResourceVersion, opts.ResourceVersionMatch = all.Continue, "", "" // encoded in the token
		var next *Page[T]
		if next, err = listPage[T](ctx, c, opts, typ, metadataOnly); err == nil {
			next.Items = append(all.Items, next.Items...)
			all = next
		}
	}
	if err != nil {
		return nil, err
	}
	return all, nil
}

func listPage[T AnyObject](ctx context.Context, c *Client, opts ListOptions, typ string, metadataOnly bool) (*Page[T], error) {
	req := &apiv1.ListRequest{
		Type: typ, MetadataOnly: metadataOnly, Namespace: opts.Namespace, LabelSelector: opts.LabelSelector,
		FieldSelector: opts.FieldSelector, Limit: opts.Limit, ContinueToken: opts.Continue,
		ResourceVersion: opts.ResourceVersion, ResourceVersionMatch: string(opts.ResourceVersionMatch),
	}
	page, err := withRetry(ctx, c, shouldRetry, func(ctx context.Context) (*Page[T], error) {
		ctx, cancel := c.withDefaultTimeout(ctx)
		defer cancel()
		codec := newListCodec(func(a *anypb.Any) (AnyObject, error) { return unwrap[T](a) })
		var options []grpc.CallOption
		if !c.observed {
			options = append(options, grpc.ForceCodecV2(codec))
		}
		resp, err := c.objects.List(ctx, req, options...)
		if err != nil {
			return nil, fromGRPC(ctx, err)
		}
		items, err := listed[T](codec)
		if c.observed {
			items, err = decodeAll[T](resp.GetObjects())
		}
		return &Page[T]{Items: items, ResourceVersion: resp.GetResourceVersion(),
			Continue: resp.GetContinueToken(), Remaining: resp.GetRemainingItemCount()}, err
	})
	return page, wrap(err, "list", req.Type, opts.Namespace, "")
}

func decodeAll[T AnyObject](packed []*anypb.Any) ([]T, error) {
	out := make([]T, 0, len(packed))
	for _, a := range packed {
		obj, err := unwrap[T](a)
		if err != nil {
			return nil, err
		}
		out = append(out, obj)
	}
	return out, nil
}

// All iterates over the selected objects at one revision, in pages of opts.Limit (default 500). Iteration
// stops after an error. [IsExpired] is true for the error if the loop took so long that the revision was
// compacted.
//
//	for pod, err := range sdk.All[*corev1.Pod](ctx, c, sdk.ListOptions{Namespace: "default"}) {
func All[T AnyObject](ctx context.Context, c *Client, opts ListOptions) iter.Seq2[T, error] {
	opts.Limit = cmp.Or(opts.Limit, pageSize)
	return func(yield func(T, error) bool) {
		for {
			page, err := List[T](ctx, c, opts)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, obj := range page.Items {
				if !yield(obj, nil) {
					return
				}
			}
			opts.Continue = page.Continue
			if opts.Continue == "" {
				return
			}
			opts.ResourceVersion, opts.ResourceVersionMatch = "", "" // encoded in the token
		}
	}
}

// DeleteCollection deletes the selected objects in batches and returns their last state. After an error,
// some objects may have been deleted; after [ErrAnswerTooLarge], all have. It ignores Limit, Continue and
// ResourceVersion in which, and UID and ResourceVersion in how.
func DeleteCollection[T AnyObject](ctx context.Context, c *Client, which ListOptions, how DeleteOptions) ([]T, error) {
	if err := c.reach.awaitFirst(ctx); err != nil {
		return nil, wrap(err, "delete all", TypeNameOf[T](), which.Namespace, "")
	}
	ctx, cancel := c.withDefaultTimeout(ctx)
	defer cancel()
	resp, err := c.objects.DeleteCollection(ctx, &apiv1.DeleteCollectionRequest{
		Type: TypeNameOf[T](), Namespace: which.Namespace, LabelSelector: which.LabelSelector, FieldSelector: which.FieldSelector,
		GracePeriodSeconds: how.GracePeriodSeconds, PropagationPolicy: string(how.Propagation), DryRun: how.DryRun,
	})
	if err != nil {
		return nil, wrap(c.reach.explain(fromGRPC(ctx, err)), "delete all", TypeNameOf[T](), which.Namespace, "")
	}
	return decodeAll[T](resp.GetObjects())
}
