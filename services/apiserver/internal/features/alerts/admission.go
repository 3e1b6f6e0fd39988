package alerts

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// The warnings for a client that writes rules.
const (
	warningNoRules    = "the object has the label " + rulesLabel + ", but no rules"
	warningNoReceiver = "the rules are not evaluated until an administrator adds a receiver with `muster alerts add`"
)

// Configures reports whether an object is a receiver or holds rules. It is called for every write.
func Configures(kind *registry.Kind, obj registry.Object) bool {
	if secret, ok := obj.(*corev1.Secret); ok {
		return secret.Type == secretType
	}
	return (kind.Resource == "configmaps" || kind.Resource == "prometheusrules") && hasRules(obj) &&
		slices.Contains(ruleResources, kind.StoreResource())
}

// Validate rejects an invalid receiver, and invalid rules. An update that does not touch them always passes, so that
// an object from before an upgrade can lose its finalizers.
func (s *Service) Validate(r *admission.Request) error {
	if !Configures(r.Kind, r.Object) { // A webhook has changed the object.
		return nil
	}
	path := field.NewPath("data")
	var err error
	if secret, ok := r.Object.(*corev1.Secret); ok {
		err = s.validateReceiver(r, secret)
	} else {
		err = s.validateRules(r)
		if r.Kind.Resource != "configmaps" {
			path = field.NewPath("spec")
		}
	}
	if err == nil {
		return nil
	}
	return apierrors.NewInvalid(r.Kind.GVK.GroupKind(), r.Object.GetName(),
		field.ErrorList{field.Invalid(path, field.OmitValueType{}, err.Error())})
}

func (s *Service) validateReceiver(r *admission.Request, secret *corev1.Secret) error {
	if old, ok := r.Old.(*corev1.Secret); ok && maps.EqualFunc(old.Data, secret.Data, slices.Equal) {
		return nil
	}
	if r.Namespace != secretNamespace || !strings.HasPrefix(secret.Name, secretPrefix) {
		return errors.New("a receiver must be in the namespace " + secretNamespace + ", and its name must begin with " + secretPrefix)
	}
	view := s.config.Replica.Store().View()
	if r.Operation == admission.Create && len(receiversIn(view)) >= maxReceivers {
		return fmt.Errorf("the cluster has reached the limit of %d receivers", maxReceivers)
	}
	c := readReceiver(secret)
	if c.invalid != nil {
		return c.invalid
	}
	if warning := c.receiver.Warning(); warning != "" {
		r.Warn(warning)
	}
	return nil
}

func (s *Service) validateRules(r *admission.Request) error {
	if r.Operation == admission.Update && hasRules(r.Old) {
		before, oldErr := ruleTexts(r.Old)
		after, newErr := ruleTexts(r.Object)
		if (oldErr == nil) == (newErr == nil) && maps.Equal(before, after) {
			return nil
		}
	}
	file := parseRules(r.Kind, r.Object)
	if file.err != nil {
		return file.err
	}
	count := len(file.rules)
	for _, other := range s.allRules() {
		if other.source.Namespace == r.Namespace && other.id() != file.id() {
			count += len(other.rules)
		}
	}
	for _, rule := range file.rules {
		if reason := rule.SeverityWarning(); reason != "" {
			warning := "Rule " + rule.Name + ": " + reason
			r.Warn(warning)
		}
	}
	switch {
	case count > rules.MaxRules:
		return errTooManyRules
	case len(file.rules) == 0:
		r.Warn(warningNoRules)
	case !hasReceiver(s.config.Replica.Store().View()):
		r.Warn(warningNoReceiver)
	}
	return nil
}
