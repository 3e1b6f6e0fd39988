package webhook

import (
	"fmt"
	"slices"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilwebhook "k8s.io/apiserver/pkg/util/webhook"

	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// maxTimeoutSeconds limits a webhook's timeoutSeconds.
const maxTimeoutSeconds = 30

// reviewVersions are the AdmissionReview versions that the server supports.
var reviewVersions = []string{"v1", "v1beta1"}

// validate checks the webhooks of a configuration. old is nil on create.
func validate(hooks, old []hook) field.ErrorList {
	var errs field.ErrorList
	seen, known := map[string]bool{}, admissionrule.Known{}
	for _, h := range old {
		for _, c := range h.conditions {
			known[c.Expression] = true
		}
	}
	for i, h := range hooks {
		path := field.NewPath("webhooks").Index(i)
		errs = append(errs, h.validate(known, path)...)
		if seen[h.name] && h.name != "" {
			errs = append(errs, field.Duplicate(path.Child("name"), h.name))
		}
		seen[h.name] = true
	}
	return errs
}

func (h hook) validate(known admissionrule.Known, path *field.Path) field.ErrorList {
	errs := validation.IsFullyQualifiedName(path.Child("name"), h.name)
	for i := range h.rules {
		errs = append(errs, admissionrule.Validate(&h.rules[i], path.Child("rules").Index(i))...)
	}
	errs = append(errs, validators.Among(path.Child("failurePolicy"), **h.failure, admissionregistrationv1.Fail, admissionregistrationv1.Ignore)...)
	errs = append(errs, validators.Among(path.Child("matchPolicy"), **h.match, admissionregistrationv1.Equivalent, admissionregistrationv1.Exact)...)
	if h.sideEffects == nil {
		errs = append(errs, field.Required(path.Child("sideEffects"), "must specify one of None, NoneOnDryRun"))
	} else {
		errs = append(errs, validators.Among(path.Child("sideEffects"), *h.sideEffects, admissionregistrationv1.SideEffectClassNone, admissionregistrationv1.SideEffectClassNoneOnDryRun)...)
	}
	if t := **h.timeout; t < 1 || t > maxTimeoutSeconds {
		errs = append(errs, field.Invalid(path.Child("timeoutSeconds"), t, fmt.Sprintf("the timeout value must be between 1 and %d seconds", maxTimeoutSeconds)))
	}
	errs = append(errs, validators.LabelSelector(*h.namespaces, path.Child("namespaceSelector"))...)
	errs = append(errs, validators.LabelSelector(*h.objects, path.Child("objectSelector"))...)
	if h.reinvocation != nil {
		errs = append(errs, validators.Among(path.Child("reinvocationPolicy"), *h.reinvocation, admissionregistrationv1.IfNeededReinvocationPolicy, admissionregistrationv1.NeverReinvocationPolicy)...)
	}
	errs = append(errs, validateClient(h.client, path.Child("clientConfig"))...)
	errs = append(errs, admissionrule.ValidateConditions(h.conditions, false, known, path.Child("matchConditions"))...)
	return append(errs, validateReviews(h.reviews, path.Child("admissionReviewVersions"))...)
}

func validateClient(c *admissionregistrationv1.WebhookClientConfig, path *field.Path) field.ErrorList {
	switch {
	case (c.URL == nil) == (c.Service == nil):
		return field.ErrorList{field.Required(path, "exactly one of url or service is required")}
	case c.URL != nil:
		return utilwebhook.ValidateWebhookURL(path.Child("url"), *c.URL, true)
	}
	return utilwebhook.ValidateWebhookService(path.Child("service"), c.Service.Namespace, c.Service.Name, c.Service.Path, *c.Service.Port)
}

func validateReviews(versions []string, path *field.Path) field.ErrorList {
	if len(versions) == 0 {
		return field.ErrorList{field.Required(path, "must specify one of v1, v1beta1")}
	}
	var errs field.ErrorList
	accepted := false
	seen := map[string]bool{}
	for i, v := range versions {
		if seen[v] {
			errs = append(errs, field.Invalid(path.Index(i), v, "duplicate version"))
			continue
		}
		seen[v] = true
		errs = append(errs, validators.Invalid(path.Index(i), v, validation.IsDNS1035Label(v))...)
		accepted = accepted || slices.Contains(reviewVersions, v)
	}
	if !accepted {
		errs = append(errs, field.Invalid(path, versions, "must include at least one of v1, v1beta1"))
	}
	return errs
}
