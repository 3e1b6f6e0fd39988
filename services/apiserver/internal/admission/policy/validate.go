package policy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8s "k8s.io/apiserver/pkg/admission"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Limits of what a request adds to the audit log.
const (
	maxFailures         = 50
	maxAnnotationLength = 10 << 10 // bytes
)

// failure is a failed validation in the audit log's format.
type failure struct {
	Message           string                                     `json:"message"`
	Policy            string                                     `json:"policy"`
	Binding           string                                     `json:"binding"`
	ExpressionIndex   int                                        `json:"expressionIndex"`
	ValidationActions []admissionregistrationv1.ValidationAction `json:"validationActions"`
}

// decisions collects the results of all policies for one request.
type decisions struct {
	request *request
	denied  *denial // the first denial, with the policy's name in its message
	failed  []failure
}

// validate rejects a request that any policy denies. All policies run, for their warnings and audit
// annotations.
func (h *Hook) validate(ctx context.Context, r *request, policies []active) error {
	all := decisions{request: r}
	for i := range policies {
		if err := all.evaluatePolicy(ctx, &policies[i]); err != nil {
			return err
		}
	}
	all.publish()
	if all.denied == nil {
		return nil
	}
	return all.denied.error(r.attributes)
}

// deny records the first denial. b is nil if the policy itself caused it.
func (v *decisions) deny(p *policy, b *binding, with denial) {
	if v.denied != nil {
		return
	}
	by := ""
	if b != nil {
		by = fmt.Sprintf(" with binding '%s'", b.name)
	}
	with.message = fmt.Sprintf("ValidatingAdmissionPolicy '%s'%s denied request: %s", p.name, by, with.message)
	v.denied = &with
}

// misconfigured denies the request for a configuration error in the policy or binding, unless failurePolicy
// is Ignore.
func (v *decisions) misconfigured(p *policy, b *binding, err error) {
	if p.ignore {
		return
	}
	what := "binding"
	if b == nil {
		what = "policy"
	}
	v.deny(p, b, denial{message: fmt.Sprintf("failed to configure %s: %v", what, err)})
}

// evaluatePolicy evaluates a policy once for each binding and parameter.
func (v *decisions) evaluatePolicy(ctx context.Context, p *active) error {
	r := v.request
	kind, err := p.match.Match(r.Request)
	if (kind == nil && err == nil) || admission.IsExternalCall(err) {
		return err
	}
	var params *registry.Kind
	var compiled *validator
	if err == nil {
		params, err = r.paramKind(p.policy)
	}
	if err == nil {
		compiled, err = p.validator()
	}
	if err != nil {
		v.misconfigured(p.policy, nil, err)
		return nil
	}
	annotations := annotations{}
	for _, b := range p.bindings {
		values, err := r.bound(b, kind, params)
		if admission.IsExternalCall(err) {
			return err
		}
		if err != nil {
			v.misconfigured(p.policy, b, err)
			continue
		}
		for _, value := range values {
			namespaceObject, err := r.namespaceObject(p.policy)
			if err != nil {
				return err
			}
			j := compiled.evaluate(ctx, r, kind, value, namespaceObject)
			v.act(p.policy, b, j)
			annotations.add(j.annotations)
		}
	}
	for key, values := range annotations {
		r.Annotate(p.name+"/"+key, strings.Join(values, ", "))
	}
	return nil
}

// act applies the binding's validationActions to the failed validations.
func (v *decisions) act(p *policy, b *binding, j evaluation) {
	for _, d := range j.denials {
		for _, action := range b.actions {
			switch action {
			case admissionregistrationv1.Deny:
				v.deny(p, b, d)
			case admissionregistrationv1.Audit:
				v.failed = append(v.failed, failure{d.message, p.name, b.name, d.validation, b.actions})
			case admissionregistrationv1.Warn:
				v.request.Warn(fmt.Sprintf("Validation failed for ValidatingAdmissionPolicy '%s' with binding '%s': %s", p.name, b.name, d.message))
			}
		}
	}
	for _, message := range j.annotationErrors {
		v.deny(p, b, denial{message: message})
	}
}

// publish records the failed validations in the audit log.
func (v *decisions) publish() {
	if len(v.failed) == 0 {
		return
	}
	if text, err := json.Marshal(v.failed[:min(len(v.failed), maxFailures)]); err == nil {
		v.request.Annotate("validation.policy.admission.k8s.io/validation_failure", string(text))
	}
}

// annotations holds the distinct values of a policy's audit annotations, across its bindings.
type annotations map[string][]string

func (n annotations) add(list []annotation) {
	for _, one := range list {
		if !slices.Contains(n[one.key], one.value) {
			n[one.key] = append(n[one.key], one.value)
		}
	}
}

// codes maps a validation's reason to an HTTP status.
var codes = map[metav1.StatusReason]int32{
	metav1.StatusReasonForbidden: http.StatusForbidden, metav1.StatusReasonUnauthorized: http.StatusUnauthorized,
	metav1.StatusReasonRequestEntityTooLarge: http.StatusRequestEntityTooLarge,
}

func (r *denial) error(a k8s.Attributes) error {
	err := k8s.NewForbidden(a, errors.New(r.message))
	var status *apierrors.StatusError
	if !errors.As(err, &status) {
		return err
	}
	status.ErrStatus.Reason, status.ErrStatus.Code = metav1.StatusReasonInvalid, http.StatusUnprocessableEntity
	status.ErrStatus.Reason = cmp.Or(r.reason, status.ErrStatus.Reason)
	if code, ok := codes[r.reason]; ok {
		status.ErrStatus.Code = code
	}
	status.ErrStatus.Details.Causes = append(status.ErrStatus.Details.Causes, metav1.StatusCause{Message: r.message})
	return status
}
