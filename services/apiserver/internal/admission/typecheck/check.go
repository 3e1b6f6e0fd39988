// Package typecheck type-checks the expressions of ValidatingAdmissionPolicies against the resources that
// they match, and writes warnings to each policy's status. That does not affect admission. Kubernetes does
// this in the controller manager, but Muster's schemas are in the API server.
package typecheck

import (
	"fmt"
	"slices"
	"strings"

	celgo "github.com/google/cel-go/cel"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/util/version"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	"k8s.io/apiserver/pkg/cel/library"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
)

// maxTypes limits the kinds that a policy is checked against.
const maxTypes = 10

// Check returns the type errors of a policy's expressions for the kinds that it names.
func Check(policy *admissionregistrationv1.ValidatingAdmissionPolicy, kinds *registry.Table) ([]admissionregistrationv1.ExpressionWarning, error) {
	var texts, paths []string
	for i, v := range policy.Spec.Validations {
		path := field.NewPath("spec", "validations").Index(i)
		texts, paths = append(texts, v.Expression), append(paths, path.Child("expression").String())
		if v.MessageExpression != "" {
			texts, paths = append(texts, v.MessageExpression), append(paths, path.Child("messageExpression").String())
		}
	}
	wrong := make([][]string, len(texts))
	var params *cel.DeclType
	if k := policy.Spec.ParamKind; k != nil {
		if kind, ok := kinds.ByKind(schema.FromAPIVersionAndKind(k.APIVersion, k.Kind)); ok {
			var err error
			if params, err = typeOf(kind, "Params"); err != nil {
				return nil, err
			}
		}
	}
	for _, kind := range named(policy.Spec.MatchConstraints, kinds) {
		object, err := typeOf(kind, "Object")
		if err != nil {
			return nil, err
		}
		c, err := newCompiler(policy, object, params)
		if err != nil {
			return nil, err
		}
		for i, text := range texts {
			if err := c.CompileCELExpression(admissionrule.Validation(text), plugincel.OptionalVariableDeclarations{}, environment.StoredExpressions).Error; err != nil {
				wrong[i] = append(wrong[i], fmt.Sprintf("%v: %s\n", kind.GVK, err))
			}
		}
	}
	var out []admissionregistrationv1.ExpressionWarning
	for i := range wrong {
		if len(wrong[i]) > 0 {
			out = append(out, admissionregistrationv1.ExpressionWarning{FieldRef: paths[i], Warning: strings.Join(wrong[i], "\n")})
		}
	}
	return out, nil
}

// named returns the kinds whose resources a policy names, without wildcards, in order.
func named(match *admissionregistrationv1.MatchResources, kinds *registry.Table) []*registry.Kind {
	if match == nil {
		return nil
	}
	var out []*registry.Kind
	served := kinds.Kinds()
	for _, rule := range match.ResourceRules {
		// A rule's combinations can be far more than the kinds.
		for _, k := range served {
			isNamed := slices.Contains(rule.APIGroups, k.GVK.Group) && slices.Contains(rule.APIVersions, k.GVK.Version) &&
				slices.Contains(rule.Resources, k.Resource)
			if isNamed && !slices.Contains(out, k) && len(out) < maxTypes {
				out = append(out, k)
			}
		}
	}
	slices.SortFunc(out, func(a, b *registry.Kind) int { return strings.Compare(a.GVK.String(), b.GVK.String()) })
	return out
}

// compiler only checks types. It implements plugincel.Compiler.
type compiler struct{ of *plugincel.CompositedCompiler }

// newCompiler returns a compiler with the types of a policy's variables. A nil type is dynamic.
func newCompiler(policy *admissionregistrationv1.ValidatingAdmissionPolicy, object, params *cel.DeclType) (plugincel.Compiler, error) {
	request, namespace := plugincel.BuildRequestType(), plugincel.BuildNamespaceType()
	types := []*cel.DeclType{request, namespace}
	options := []celgo.EnvOption{
		celgo.Variable(plugincel.RequestVarName, request.CelType()), celgo.Variable(plugincel.NamespaceVarName, namespace.CelType()),
		celgo.Variable(plugincel.AuthorizerVarName, library.AuthorizerType), celgo.Variable(plugincel.RequestResourceAuthorizerVarName, library.ResourceCheckType),
	}
	declare := func(t *cel.DeclType, names ...string) {
		of := celgo.DynType
		if t != nil {
			types, of = append(types, t), t.CelType()
		}
		for _, name := range names {
			options = append(options, celgo.Variable(name, of))
		}
	}
	declare(object, plugincel.ObjectVarName, plugincel.OldObjectVarName)
	if policy.Spec.ParamKind != nil {
		declare(params, plugincel.ParamsVarName)
	}
	environments, err := celenv.Base().Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0), EnvOptions: options, DeclTypes: types,
	})
	if err != nil {
		return nil, fmt.Errorf("declare CEL types: %w", err)
	}
	c, err := plugincel.NewCompositedCompilerForTypeChecking(environments)
	if err != nil {
		return nil, fmt.Errorf("create CEL type checker: %w", err)
	}
	c.Compiler = &compiler{c}
	for _, v := range policy.Spec.Variables {
		c.CompileAndStoreVariable(admissionrule.Variable(v), plugincel.OptionalVariableDeclarations{}, environment.StoredExpressions)
	}
	return c, nil
}

// CompileCELExpression implements plugincel.Compiler. There is no program to run afterwards.
func (c *compiler) CompileCELExpression(e plugincel.ExpressionAccessor, _ plugincel.OptionalVariableDeclarations, mode environment.Type) plugincel.CompilationResult {
	refused := func(kind cel.ErrorType, text string) plugincel.CompilationResult {
		return plugincel.CompilationResult{ExpressionAccessor: e, Error: &cel.Error{Type: kind, Detail: text}}
	}
	env, err := c.of.Env(mode)
	if err != nil {
		return refused(cel.ErrorTypeInternal, fmt.Sprintf("fail to build env: %v", err))
	}
	ast, issues := env.Compile(e.GetExpression())
	if issues != nil {
		return refused(cel.ErrorTypeInvalid, issues.String())
	}
	return plugincel.CompilationResult{OutputType: ast.OutputType()}
}
