package objects

import (
	"context"
	"slices"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

type warnKey struct{}

// maxWarningBytes bounds the warnings of one call. REST truncates them further.
const maxWarningBytes = 1 << 20

// warnings remembers what was reported, because a change may be planned several times.
type warnings struct {
	reported map[string]bool
	bytes    int
	emit     func(text string)
}

func (w *warnings) warn(text string) {
	if text == "" || w.reported[text] || w.bytes >= maxWarningBytes {
		return
	}
	if w.reported == nil {
		w.reported = map[string]bool{}
	}
	w.reported[text] = true
	w.bytes += len(text)
	w.emit(text)
}

// WithWarnings returns a context in which warn receives each warning for the client once. It is called by one
// goroutine at a time, and not after the call that uses the context has returned.
func WithWarnings(ctx context.Context, warn func(text string)) context.Context {
	return context.WithValue(ctx, warnKey{}, &warnings{emit: warn})
}

// warner returns the warning function of ctx, or one that drops warnings.
func warner(ctx context.Context) func(string) {
	if w, ok := ctx.Value(warnKey{}).(*warnings); ok {
		return w.warn
	}
	return func(string) {}
}

// warnCreated sends the client the kind's warnings about a new object.
func warnCreated(ctx context.Context, k *registry.Kind, obj registry.Object) {
	emit(ctx, k.CreateWarnings, obj)
	warnAlways(ctx, k, obj)
}

// warnChanged sends the client the kind's warnings about an updated object. They include creation warnings
// that the update causes: a Service that becomes a LoadBalancer needs a provider, just as a new one does.
func warnChanged(ctx context.Context, k *registry.Kind, obj, old registry.Object) {
	if k.CreateWarnings != nil {
		emit(ctx, func(obj registry.Object) []string {
			before := k.CreateWarnings(old)
			return slices.DeleteFunc(k.CreateWarnings(obj), func(text string) bool { return slices.Contains(before, text) })
		}, obj)
	}
	warnAlways(ctx, k, obj)
}

// warnAlways sends the warnings that are repeated with every write. Components only copy the annotations of users.
func warnAlways(ctx context.Context, k *registry.Kind, obj registry.Object) {
	emit(ctx, k.Warnings, obj)
	if user, _ := access.UserFrom(ctx); admission.ActsForUser(user) {
		emit(ctx, func(obj registry.Object) []string { return admission.KeyWarnings(k, obj) }, obj)
	}
}

func emit(ctx context.Context, about func(registry.Object) []string, obj registry.Object) {
	w, ok := ctx.Value(warnKey{}).(*warnings)
	if !ok || about == nil {
		return
	}
	for _, text := range about(obj) {
		w.warn(text)
	}
}
