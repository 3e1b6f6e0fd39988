package policy

import (
	"context"
	"errors"
	"fmt"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/policy/mutating/patch"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// mutator is a compiled mutating policy.
type mutator struct {
	compiler   *plugincel.CompositedCompiler
	conditions matchconditions.Matcher // optional
	patchers   []patch.Patcher
	// reinvoke is true for reinvocationPolicy IfNeeded.
	reinvoke bool
}

func compileMutator(obj *admissionregistrationv1.MutatingAdmissionPolicy) (*mutator, error) {
	spec := &obj.Spec
	has := plugincel.OptionalVariableDeclarations{HasParams: spec.ParamKind != nil, HasAuthorizer: true}
	c, err := newCompiler(spec.Variables, has)
	if err != nil {
		return nil, err
	}
	m := &mutator{
		compiler: c, conditions: conditions(c, obj.Name, spec.MatchConditions, spec.FailurePolicy, has),
		reinvoke: spec.ReinvocationPolicy == admissionregistrationv1.IfNeededReinvocationPolicy,
	}
	has.HasPatchTypes = true
	for _, mutation := range spec.Mutations {
		if mutation.PatchType == admissionregistrationv1.PatchTypeJSONPatch {
			as := &patch.JSONPatchCondition{Expression: mutation.JSONPatch.Expression}
			m.patchers = append(m.patchers, jsonPatcher{patch.NewJSONPatcher(c.CompileMutatingEvaluator(as, has, environment.StoredExpressions))})
			continue
		}
		as := &patch.ApplyConfigurationCondition{Expression: mutation.ApplyConfiguration.Expression}
		m.patchers = append(m.patchers, patch.NewApplyConfigurationPatcher(c.CompileMutatingEvaluator(as, has, environment.StoredExpressions)))
	}
	return m, nil
}

// jsonPatcher returns an error where the patch library panics, so that the policy's failurePolicy applies.
type jsonPatcher struct{ patch.Patcher }

func (p jsonPatcher) Patch(ctx context.Context, r patch.Request, budget int64) (changed runtime.Object, err error) {
	defer codec.RecoverJSONPatch(&err)
	return p.Patcher.Patch(ctx, r, budget)
}

// change applies the policy to the object in version k, with one set of parameters. A patch that fails is
// skipped, and its error is returned.
func (m *mutator) change(ctx context.Context, r *request, k *registry.Kind, params runtime.Object, namespaceObject *corev1.Namespace) (ran bool, wrong []error) {
	at, err := r.as(k)
	if err != nil {
		return false, []error{err}
	}
	if m.conditions != nil {
		if match := m.conditions.Match(ctx, at.VersionedAttributes, params, r.authorizer()); match.Error != nil || !match.Matches {
			return false, errorList(match.Error)
		}
	}
	before := at.VersionedObject.Object()
	if before == nil {
		return true, nil
	}
	like := objectInterfaces{like: before, gvk: at.VersionedKind, setDefaults: k.Default}
	if at.VersionedKind != k.GVK {
		like.setDefaults = nil // The object has the subresource's type.
	}
	for _, p := range m.patchers {
		// The compiler's context tracks the cost of variables.
		changed, err := p.Patch(m.compiler.CreateContext(ctx), patch.Request{
			MatchedResource: k.GVR(), VersionedAttributes: at.VersionedAttributes, ObjectInterfaces: like, Namespace: namespaceObject,
			OptionalVariables: plugincel.OptionalVariableBindings{VersionedParams: params, Authorizer: r.authorizer()},
			TypeConverter:     r.hook.config.Fields.Converter(k),
		}, celconfig.RuntimeCELCostBudget)
		if err == nil {
			changed, err = like.toTyped(changed)
		}
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		at.UpdateObject(changed)
	}
	if after := at.VersionedObject.Object(); !apiequality.Semantic.DeepEqual(before, after) {
		wrong = append(wrong, errorList(r.replace(k, after))...)
	}
	return true, wrong
}

func errorList(err error) []error {
	if err == nil {
		return nil
	}
	return []error{err}
}

// replace stores a policy's result in the request, and invalidates the cached conversions.
func (r *request) replace(k *registry.Kind, after runtime.Object) error {
	r.seen = nil
	if r.Object == nil {
		return errors.New("mutating the options of a CONNECT request is not supported by this version of Muster")
	}
	if u, ok := after.(*unstructured.Unstructured); ok {
		obj, ok := k.New().(registry.Unstructured)
		if !ok {
			return fmt.Errorf("%s is not a custom resource", k.GVK)
		}
		if _, err := obj.SetContent(u.Object, false); err != nil {
			return fmt.Errorf("decode mutated %s: %w", k.Resource, err)
		}
		after = obj
	}
	return r.Replace(k, after.(registry.Object))
}
