package objects

import (
	"context"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const needsFeatureLevel = "not supported until all servers run this version of Muster and the cluster's feature level is raised " +
	"with `muster upgrade confirm`"

// position matches a list index in a field path.
var position = regexp.MustCompile(`\[\d+\]`)

// FeatureLevel returns the cluster's feature level, as far as this server has applied the log.
func (s *Service) FeatureLevel() uint32 { return s.replica.Store().View().Level() }

// checkLevel rejects fields that an older release does not support, while the cluster may have servers of
// that release. Fields that old already has may stay, and the controller manager may copy them from a
// template. Only namespaced kinds have templates.
func (p *plan) checkLevel(ctx context.Context, k *registry.Kind, obj, old registry.Object) error {
	level := p.View.Level()
	if k.ValidateLevel == nil {
		return nil
	}
	if user, _ := access.UserFrom(ctx); k.Namespaced && user.Role() == accessv1.Role_ROLE_CONTROLLER_MANAGER {
		return nil
	}
	errs := k.ValidateLevel(obj, level)
	if len(errs) > 0 && old != nil {
		had := map[string]bool{}
		for _, e := range k.ValidateLevel(old, level) {
			had[position.ReplaceAllString(e.Field, "")] = true
		}
		errs = slices.DeleteFunc(errs, func(e *field.Error) bool { return had[position.ReplaceAllString(e.Field, "")] })
	}
	if len(errs) == 0 {
		return nil
	}
	for _, e := range errs {
		e.Detail = needsFeatureLevel
	}
	return invalid(k, obj.GetName(), errs)
}
