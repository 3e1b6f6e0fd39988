package admissionpolicy

import (
	"fmt"
	"slices"
	"strings"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const (
	maxAuditAnnotations = 20
	// maxAuditExpressionLength is in bytes. The expression's result may be up to 10 KiB.
	maxAuditExpressionLength = 5 << 10
)

// validateValidating checks a policy. On create, old is an empty policy.
func validateValidating(obj, old *admissionregistrationv1.ValidatingAdmissionPolicy) field.ErrorList {
	spec, path := &obj.Spec, field.NewPath("spec")
	if errs := validateCount(len(spec.Variables)+len(spec.Validations), len(old.Spec.Variables)+len(old.Spec.Validations), path); errs != nil {
		return errs
	}
	errs := validateFailurePolicy(spec.FailurePolicy, path.Child("failurePolicy"))
	errs = append(errs, validateParamKind(spec.ParamKind, path.Child("paramKind"))...)
	errs = append(errs, validateConstraints(spec.MatchConstraints, path.Child("matchConstraints"))...)
	known := knownOfValidating(&old.Spec)
	if !validators.Equal(spec.MatchConditions, old.Spec.MatchConditions) || !validators.Equal(spec.ParamKind, old.Spec.ParamKind) {
		errs = append(errs, admissionrule.ValidateConditions(spec.MatchConditions, spec.ParamKind != nil, known, path.Child("matchConditions"))...)
	}
	e, err := newExpressions(known, spec.ParamKind != nil, len(spec.Variables) > 0)
	if err != nil {
		return append(errs, field.InternalError(path, err))
	}
	errs = append(errs, e.declare(spec.Variables, path.Child("variables"))...)
	if len(spec.Validations) == 0 && len(spec.AuditAnnotations) == 0 {
		for _, name := range []string{"validations", "auditAnnotations"} {
			errs = append(errs, field.Required(path.Child(name), "validations or auditAnnotations must contain at least one item"))
		}
	}
	for i := range spec.Validations {
		errs = append(errs, validateValidation(&spec.Validations[i], e, path.Child("validations").Index(i))...)
	}
	return append(errs, validateAudit(obj.Name, spec.AuditAnnotations, e, path.Child("auditAnnotations"))...)
}

// maxExpressions bounds a policy's variables, validations and mutations. Each keeps about 50 KiB when it is compiled.
const maxExpressions = 1000

// validateCount must precede the compilation. It accepts as many expressions as the stored policy has.
func validateCount(count, stored int, path *field.Path) field.ErrorList {
	if count <= max(maxExpressions, stored) {
		return nil
	}
	return field.ErrorList{field.Forbidden(path, fmt.Sprintf("a policy may have at most %d variables, validations and mutations: split the policy", maxExpressions))}
}

func knownOfValidating(spec *admissionregistrationv1.ValidatingAdmissionPolicySpec) admissionrule.Known {
	known := knownOf(spec.MatchConditions, spec.Variables)
	for _, v := range spec.Validations {
		known[v.Expression], known[v.MessageExpression] = true, true
	}
	for _, a := range spec.AuditAnnotations {
		known[a.ValueExpression] = true
	}
	return known
}

// knownOf collects the expressions that both policy kinds have.
func knownOf(conditions []admissionregistrationv1.MatchCondition, variables []admissionregistrationv1.Variable) admissionrule.Known {
	known := admissionrule.Known{}
	for _, c := range conditions {
		known[c.Expression] = true
	}
	for _, v := range variables {
		known[v.Expression] = true
	}
	return known
}

func validateFailurePolicy(policy *admissionregistrationv1.FailurePolicyType, path *field.Path) field.ErrorList {
	if policy == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	return validators.Among(path, *policy, admissionregistrationv1.Fail, admissionregistrationv1.Ignore)
}

func validateValidation(v *admissionregistrationv1.Validation, e *expressions, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if strings.TrimSpace(v.Expression) == "" {
		errs = append(errs, field.Required(path.Child("expression"), "expression is not specified"))
	} else {
		errs = append(errs, e.check(admissionrule.Validation(v.Expression), path.Child("expression"))...)
	}
	const empty = "must be non-empty if specified"
	switch {
	case v.MessageExpression == "":
	case strings.TrimSpace(v.MessageExpression) == "":
		errs = append(errs, field.Invalid(path.Child("messageExpression"), v.MessageExpression, empty))
	default:
		errs = append(errs, e.checkMessage(v.MessageExpression, path.Child("messageExpression"))...)
	}
	message := strings.TrimSpace(v.Message)
	if v.Message != "" && message == "" {
		errs = append(errs, field.Invalid(path.Child("message"), v.Message, empty))
	} else if strings.ContainsAny(message, "\n\r") {
		errs = append(errs, field.Invalid(path.Child("message"), v.Message, "must not contain line breaks"))
	}
	if v.Reason != nil {
		errs = append(errs, validators.Among(path.Child("reason"), *v.Reason,
			metav1.StatusReasonForbidden, metav1.StatusReasonInvalid, metav1.StatusReasonRequestEntityTooLarge)...)
	}
	return errs
}

// validateAudit checks audit annotations, whose keys are prefixed with the policy's name.
func validateAudit(policy string, list []admissionregistrationv1.AuditAnnotation, e *expressions, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(list) > maxAuditAnnotations {
		errs = append(errs, field.Invalid(path, list, fmt.Sprintf("must not have more than %d auditAnnotations", maxAuditAnnotations)))
	}
	seen := map[string]bool{}
	for i, a := range list {
		at := path.Index(i)
		if policy == "" {
			errs = append(errs, field.Invalid(at.Child("key"), a.Key, "requires metadata.name be non-empty"))
		} else {
			key := policy + "/" + a.Key
			errs = append(errs, validators.Invalid(at.Child("key"), key, validation.IsQualifiedName(key))...)
		}
		switch value := strings.TrimSpace(a.ValueExpression); {
		case value == "":
			errs = append(errs, field.Required(at.Child("valueExpression"), "valueExpression is not specified"))
		case len(value) > maxAuditExpressionLength:
			errs = append(errs, field.Required(at.Child("valueExpression"), fmt.Sprintf("must not exceed %d bytes in length", maxAuditExpressionLength)))
		default:
			errs = append(errs, e.check(admissionrule.Annotation(a.ValueExpression), at.Child("valueExpression"))...)
		}
		if seen[a.Key] {
			errs = append(errs, field.Duplicate(at.Child("key"), a.Key))
		}
		seen[a.Key] = true
	}
	return errs
}

// validateBinding checks the fields that both binding kinds have.
func validateBinding(policy string, ref *admissionregistrationv1.ParamRef, match *admissionregistrationv1.MatchResources, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if policy == "" {
		errs = append(errs, field.Required(path.Child("policyName"), ""))
	} else {
		errs = append(errs, validators.Invalid(path.Child("policyName"), policy, apivalidation.NameIsDNSSubdomain(policy, false))...)
	}
	errs = append(errs, validateParamRef(ref, path.Child("paramRef"))...)
	return append(errs, validateMatch(match, path.Child("matchResources"))...)
}

func validateActions(list []admissionregistrationv1.ValidationAction, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	seen := map[admissionregistrationv1.ValidationAction]bool{}
	for i, action := range list {
		errs = append(errs, validators.Among(path.Index(i), action, admissionregistrationv1.Audit, admissionregistrationv1.Deny, admissionregistrationv1.Warn)...)
		if seen[action] {
			errs = append(errs, field.Duplicate(path.Index(i), action))
		}
		seen[action] = true
	}
	if slices.Contains(list, admissionregistrationv1.Deny) && slices.Contains(list, admissionregistrationv1.Warn) {
		errs = append(errs, field.Invalid(path, list, "must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)"))
	}
	if len(list) == 0 {
		errs = append(errs, field.Required(path, "at least one validation action is required"))
	}
	return errs
}

func validateStatus(status *admissionregistrationv1.ValidatingAdmissionPolicyStatus, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if status.TypeChecking != nil {
		for i, w := range status.TypeChecking.ExpressionWarnings {
			at := path.Child("typeChecking", "expressionWarnings").Index(i)
			if w.Warning == "" {
				errs = append(errs, field.Required(at.Child("warning"), ""))
			}
			errs = append(errs, validateFieldRef(strings.TrimSpace(w.FieldRef), at.Child("fieldRef"))...)
		}
	}
	return append(errs, metav1validation.ValidateConditions(status.Conditions, path.Child("conditions"))...)
}

func validateFieldRef(ref string, path *field.Path) field.ErrorList {
	if ref == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	if _, err := bounded.JSONPath("spec", ref); err != nil {
		return field.ErrorList{field.Invalid(path, ref, fmt.Sprintf("invalid JSONPath: %v", err))}
	}
	return nil
}
