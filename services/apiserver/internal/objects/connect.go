package objects

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

// Authorize checks that the caller may do verb on the target, which need not exist. It is
// for streams: reads and changes are authorized by their own methods.
func (s *Service) Authorize(ctx context.Context, verb string, t Target) error {
	return s.authorize(ctx, verb, t, nil)
}

// Connect runs admission for a stream that the caller is authorized to open. options are the subresource's
// options.
func (s *Service) Connect(ctx context.Context, t Target, options runtime.Object) error {
	ctx = withMemory(ctx)
	return s.admitUnstored(ctx, false, func(p *plan, hooks []admission.Hook) error {
		r := s.request(ctx, p, admission.Connect, t.stored(), nil, nil)
		r.Stream = options
		return runHooks(ctx, hooks, r)
	})
}

// admitUnstored calls run with the active hooks, if there are any, for a request that stores nothing. It calls run again
// after each external call.
func (s *Service) admitUnstored(ctx context.Context, dryRun bool, run func(*plan, []admission.Hook) error) error {
	if len(s.hooks) == 0 {
		return nil
	}
	_, err := s.committer.commit(ctx, dryRun, func(p *plan) (Outcome, error) {
		hooks := s.activeHooks(p)
		if len(hooks) == 0 {
			return Outcome{operation: -1}, nil
		}
		return Outcome{operation: -1}, run(p, hooks)
	})
	return err
}

// Read returns an object for the server's own use. It does not check permissions.
func (s *Service) Read(ctx context.Context, t Target) (Stored, error) {
	view, err := s.views.viewNotOlder(ctx, "")
	if err != nil {
		return Stored{}, err
	}
	e, ok := view.Get(t.key())
	if !ok {
		return Stored{}, notFound(t)
	}
	return storedEntry(t.Kind, e), nil
}

// ReadList returns the selected objects in t's namespace, without checking permissions.
func (s *Service) ReadList(ctx context.Context, t Target, labelSelector, fieldSelector string) ([]Stored, error) {
	sel, err := parseSelector(t.Kind, labelSelector, fieldSelector)
	if err != nil {
		return nil, err
	}
	l, err := s.views.listView(ctx, t, ListOptions{})
	if err != nil {
		return nil, err
	}
	page, err := l.collect(t, sel, bounds{})
	return page.Items, err
}
