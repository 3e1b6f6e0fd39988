package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// GrantUsers decides which users the caller may act as in a container of the target pod: those with which the caller
// could create the pod. Only the agent can resolve a user's name, so the decision covers all users.
func (s *Service) GrantUsers(ctx context.Context, t Target, pod registry.Object, container string) (grant agentexec.Grant, err error) {
	t.Subresource = ""
	err = s.authorize(ctx, "create", Target{Kind: t.Kind, Namespace: t.Namespace}, nil)
	if apierrors.IsForbidden(err) {
		grant.Denial = fmt.Sprintf("another user than the container's requires the permission to create pods in namespace %s", t.Namespace)
		return grant, nil
	}
	if err != nil {
		return grant, err
	}
	_, err = s.committer.commit(ctx, false, func(p *plan) (_ Outcome, err error) {
		grant, err = s.admission.GrantUsers(s.request(ctx, p, admission.Create, t, pod, nil), container)
		return Outcome{operation: -1}, err
	})
	return grant, err
}

// AdmitEntry checks that the caller may enter a pod through the target's subresource, for which the caller is authorized.
func (s *Service) AdmitEntry(ctx context.Context, t Target, pod registry.Object) error {
	_, err := s.committer.commit(ctx, false, func(p *plan) (Outcome, error) {
		return Outcome{operation: -1}, s.admission.AdmitEntry(s.request(ctx, p, admission.Connect, t, pod, nil))
	})
	return err
}

// SecurityLevel returns the strictest Pod Security level that applies to the pods that the caller creates. The target is the
// collection of a namespace's pods.
func (s *Service) SecurityLevel(ctx context.Context, t Target) (level string, err error) {
	_, err = s.committer.commit(ctx, false, func(p *plan) (_ Outcome, err error) {
		level, err = s.admission.SecurityLevel(s.request(ctx, p, admission.Create, t, nil, nil))
		return Outcome{operation: -1}, err
	})
	return level, err
}
