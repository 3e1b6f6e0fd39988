// Package webhook calls mutating and validating admission webhooks. Kubernetes' dispatchers use informers and
// block during a call. Here a call is an admission.ExternalCall between two plans, so that no view of the
// state is held while a webhook runs.
package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/predicates/rules"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	utilwebhook "k8s.io/apiserver/pkg/util/webhook"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

// Config is what New needs.
type Config struct {
	// Services connects to webhooks behind Services.
	Services webhookclient.Services
	// Permissions backs the authorizer variable in matchConditions.
	Permissions authorizer.UnconditionalAuthorizer
	// Logger reports failed calls that failurePolicy ignores.
	Logger *slog.Logger
}

// Hook calls the webhooks. It implements admission.Hook.
type Hook struct {
	clients              utilwebhook.ClientManager
	permissions          authorizer.UnconditionalAuthorizer
	logger               *slog.Logger
	mutating, validating source
}

// New returns a Hook.
func New(config Config) (*Hook, error) {
	if config.Services == nil || config.Permissions == nil || config.Logger == nil {
		return nil, errors.New("create admission webhook hook: Services, Permissions and Logger are required")
	}
	clients, err := newClients(webhookclient.NewResolver(config.Services))
	if err != nil {
		return nil, err
	}
	return &Hook{
		clients: clients, permissions: config.Permissions, logger: config.Logger.With("component", "webhooks"),
		mutating:   source{resource: "mutatingwebhookconfigurations." + admissionregistrationv1.GroupName, read: readMutating},
		validating: source{resource: "validatingwebhookconfigurations." + admissionregistrationv1.GroupName, read: readValidating},
	}, nil
}

// Defined implements admission.Hook.
func (h *Hook) Defined(view admission.View) bool {
	return len(h.mutating.at(view)) > 0 || len(h.validating.at(view)) > 0
}

// exempt reports whether a request is for a webhook configuration or policy. Webhooks never apply to those,
// so that administrators cannot lock themselves out.
func exempt(r *admission.Request) bool {
	return rules.IsExemptAdmissionConfigurationResource(r.Attributes())
}

// Admit implements admission.Hook. It calls the mutating webhooks in sequence.
func (h *Hook) Admit(ctx context.Context, r *admission.Request) error {
	hooks := h.mutating.at(r.View)
	if len(hooks) == 0 || exempt(r) {
		return nil
	}
	round := roundOf(r)
	defer round.end(r)
	for i, w := range hooks {
		if round.skips(w) {
			continue
		}
		as, err := h.match(ctx, w, r)
		if err != nil {
			return err
		}
		if as == nil {
			continue
		}
		got, err := h.resultOf(r, as, w)
		if err != nil {
			return err
		}
		ignored, err := got.apply(r, w)
		changed := false
		if err == nil && len(got.patch) > 0 {
			changed, err = patch(r, as, w, got.patch)
		}
		if err != nil {
			return err
		}
		w.annotate(r, round.number, i, changed, ignored, got.patch)
		round.called(w, changed)
	}
	return nil
}

// Check implements admission.Hook. It calls the validating webhooks in parallel.
func (h *Hook) Check(ctx context.Context, r *admission.Request) error {
	hooks := h.validating.at(r.View)
	if len(hooks) == 0 || exempt(r) {
		return nil
	}
	var open calls
	var denied error
	index := -1 // among the matching webhooks, as in the audit log
	for _, w := range hooks {
		as, err := h.match(ctx, w, r)
		if err != nil {
			return err
		}
		if as == nil {
			continue
		}
		index++
		got, err := h.resultOf(r, as, w)
		if pending := (calls)(nil); errors.As(err, &pending) {
			open = append(open, pending...)
			continue
		}
		if err == nil {
			var ignored bool
			if ignored, err = got.apply(r, w); ignored {
				r.Annotate(fmt.Sprintf("%sround_0_index_%d", failOpenPrefix+validatingPrefix, index), w.name)
			}
		}
		denied = cmp.Or(denied, err)
	}
	if len(open) > 0 {
		return open
	}
	return denied
}

// match returns the request in the version that a webhook expects, or nil if the webhook does not match.
func (h *Hook) match(ctx context.Context, w *hook, r *admission.Request) (*seen, error) {
	k, err := w.selection.Match(r)
	if k != nil && err == nil {
		err = r.Convertible(k)
	}
	if k == nil || err != nil {
		return nil, err
	}
	as := &seen{k, r.As(k)}
	if w.conditions == nil {
		return as, nil
	}
	switch result := w.conditions().Match(ctx, as.VersionedAttributes, nil, h.permissions); {
	case result.Error != nil:
		return nil, apierrors.NewForbidden(r.Kind.GroupResource(), r.Name, result.Error)
	case !result.Matches:
		return nil, nil
	}
	return as, nil
}
