package policy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	celtypes "github.com/google/cel-go/common/types"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
)

// validator is a compiled validating policy.
type validator struct {
	spec *admissionregistrationv1.ValidatingAdmissionPolicySpec

	conditions                     matchconditions.Matcher // optional
	validations, messages, audited plugincel.ConditionEvaluator
}

// evaluation is the result of a policy for one set of parameters.
type evaluation struct {
	denials     []denial
	annotations []annotation // for the audit log
	// annotationErrors are errors of audit annotation expressions. They deny the request regardless of
	// validationActions.
	annotationErrors []string
}

type denial struct {
	validation int // index in spec.validations
	message    string
	reason     metav1.StatusReason
}

type annotation struct{ key, value string }

func compileValidator(obj *admissionregistrationv1.ValidatingAdmissionPolicy) (*validator, error) {
	spec := &obj.Spec
	has := plugincel.OptionalVariableDeclarations{HasParams: spec.ParamKind != nil, HasAuthorizer: true}
	c, err := newCompiler(spec.Variables, has)
	if err != nil {
		return nil, err
	}
	v := &validator{spec: spec, conditions: conditions(c, obj.Name, spec.MatchConditions, spec.FailurePolicy, has)}
	var validations, messages, audited []plugincel.ExpressionAccessor
	for i := range spec.Validations {
		validations = append(validations, admissionrule.Validation(spec.Validations[i].Expression))
		var message plugincel.ExpressionAccessor
		if text := spec.Validations[i].MessageExpression; text != "" {
			message = admissionrule.Message(text)
		}
		messages = append(messages, message)
	}
	for _, a := range spec.AuditAnnotations {
		audited = append(audited, admissionrule.Annotation(a.ValueExpression))
	}
	v.validations = c.CompileCondition(validations, has, environment.StoredExpressions)
	v.audited = c.CompileCondition(audited, has, environment.StoredExpressions)
	has.HasAuthorizer = false
	v.messages = c.CompileCondition(messages, has, environment.StoredExpressions)
	return v, nil
}

// evaluationError returns the result of a policy that cannot be evaluated.
func (v *validator) evaluationError(err error) evaluation {
	if v.ignores() {
		return evaluation{}
	}
	return evaluation{denials: []denial{{message: err.Error()}}}
}

func (v *validator) ignores() bool {
	return v.spec.FailurePolicy != nil && *v.spec.FailurePolicy == admissionregistrationv1.Ignore
}

// evaluate runs the policy with one set of parameters, on the object in version k.
func (v *validator) evaluate(ctx context.Context, r *request, k *registry.Kind, params runtime.Object, namespaceObject *corev1.Namespace) evaluation {
	at, err := r.as(k)
	if err != nil {
		return v.evaluationError(err)
	}
	if v.conditions != nil {
		if match := v.conditions.Match(ctx, at.VersionedAttributes, params, r.authorizer()); match.Error != nil {
			return v.evaluationError(match.Error)
		} else if !match.Matches {
			return evaluation{}
		}
	}
	has := plugincel.OptionalVariableBindings{VersionedParams: params}
	run := func(e plugincel.ConditionEvaluator, has plugincel.OptionalVariableBindings, budget int64) ([]plugincel.EvaluationResult, int64, error) {
		return e.ForInput(ctx, at.VersionedAttributes, at.admissionRequest, has, namespaceObject, budget)
	}

	results, left, err := run(v.validations, plugincel.OptionalVariableBindings{VersionedParams: params, Authorizer: r.authorizer()}, celconfig.RuntimeCELCostBudget)
	if err != nil {
		return v.evaluationError(err)
	}
	var out evaluation
	var messages []plugincel.EvaluationResult
	messagesEvaluated := false
	for i := range results {
		if results[i].Error == nil && results[i].EvalResult == celtypes.True {
			continue
		}
		if !messagesEvaluated { // Most requests pass and need no message.
			messages, _, err = run(v.messages, has, left)
			messagesEvaluated = true
		}
		if wrong := cmp.Or(results[i].Error, fatalMessageError(err)); wrong != nil {
			if !v.ignores() {
				out.denials = append(out.denials, denial{validation: i, message: wrong.Error()})
			}
			continue
		}
		out.denials = append(out.denials, v.denial(i, messages))
	}
	if len(v.spec.AuditAnnotations) > 0 {
		if results, _, err = run(v.audited, has, celconfig.RuntimeCELCostBudget); err != nil {
			return v.evaluationError(err)
		}
		v.addAnnotations(&out, results)
	}
	return out
}

// fatalMessageError returns the error of a messageExpression, unless Kubernetes would ignore it.
func fatalMessageError(err error) error {
	if errors.Is(err, cel.ErrInternal) || errors.Is(err, cel.ErrOutOfBudget) {
		return fmt.Errorf("failed messageExpression: %w", err)
	}
	return nil
}

// denial describes a failed validation by its messageExpression, its message or its expression, in that
// order.
func (v *validator) denial(i int, messages []plugincel.EvaluationResult) denial {
	validation := &v.spec.Validations[i]
	out := denial{validation: i, reason: ptr.Deref(validation.Reason, metav1.StatusReasonInvalid)}
	if i < len(messages) && messages[i].Error == nil && messages[i].EvalResult != nil {
		text, _ := messages[i].EvalResult.Value().(string)
		text = strings.TrimSpace(text)
		if len(text) <= celconfig.MaxEvaluatedMessageExpressionSizeBytes && !strings.Contains(text, "\n") {
			out.message = text
		}
	}
	out.message = cmp.Or(out.message, strings.TrimSpace(validation.Message), "failed expression: "+strings.TrimSpace(validation.Expression))
	return out
}

// addAnnotations collects the values of the audit annotations.
func (v *validator) addAnnotations(to *evaluation, results []plugincel.EvaluationResult) {
	for i := range results {
		if err := results[i].Error; err != nil {
			if !v.ignores() {
				to.annotationErrors = append(to.annotationErrors, err.Error())
			}
			continue
		}
		text, _ := results[i].EvalResult.Value().(string) // null omits the annotation
		text = strings.TrimSpace(text)
		if text != "" {
			to.annotations = append(to.annotations, annotation{v.spec.AuditAnnotations[i].Key, text[:min(len(text), maxAnnotationLength)]})
		}
	}
}
