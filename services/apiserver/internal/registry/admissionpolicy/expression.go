package admissionpolicy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
)

// expressions validates the CEL expressions of one policy, which may use its variables.
type expressions struct {
	compiler plugincel.Compiler
	known    admissionrule.Known
	params   bool
}

// newExpressions returns the validator for a policy. composed is true if the policy has variables.
func newExpressions(known admissionrule.Known, params, composed bool) (*expressions, error) {
	e := &expressions{compiler: admissionrule.Compiler(), known: known, params: params}
	if composed {
		compiler, err := plugincel.NewCompositedCompiler(celenv.Base())
		if err != nil {
			return nil, fmt.Errorf("create CEL compiler: %w", err)
		}
		e.compiler = compiler
	}
	return e, nil
}

func (e *expressions) check(a plugincel.ExpressionAccessor, path *field.Path) field.ErrorList {
	return e.known.Check(e.compiler, a, plugincel.OptionalVariableDeclarations{HasParams: e.params, HasAuthorizer: true}, path)
}

// checkMessage validates a messageExpression, which cannot use the authorizer.
func (e *expressions) checkMessage(text string, path *field.Path) field.ErrorList {
	return e.known.Check(e.compiler, admissionrule.Message(text), plugincel.OptionalVariableDeclarations{HasParams: e.params}, path)
}

// checkPatch validates a patch expression. Errors show the expression as compiled, without surrounding
// whitespace.
func (e *expressions) checkPatch(text string, as func(string) plugincel.ExpressionAccessor, path *field.Path) field.ErrorList {
	text = strings.TrimSpace(text)
	if text == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return e.known.Check(e.compiler, as(text), plugincel.OptionalVariableDeclarations{HasParams: e.params, HasAuthorizer: true, HasPatchTypes: true}, path)
}

// declare validates variables, and declares each for the expressions that follow.
func (e *expressions) declare(list []admissionregistrationv1.Variable, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, v := range list {
		at := path.Index(i)
		if strings.TrimSpace(v.Name) == "" {
			errs = append(errs, field.Required(at.Child("name"), "name is not specified"))
		} else if !isIdentifier(v.Name) {
			errs = append(errs, field.Invalid(at.Child("name"), v.Name, "must be a valid CEL identifier"))
		}
		if strings.TrimSpace(v.Expression) == "" {
			errs = append(errs, field.Required(at.Child("expression"), "expression is not specified"))
			continue
		}
		variable := admissionrule.Variable(v)
		compiled := e.compiler.(*plugincel.CompositedCompiler).CompileAndStoreVariable(variable,
			plugincel.OptionalVariableDeclarations{HasParams: e.params, HasAuthorizer: true}, e.known.Environment(variable))
		if compiled.Error != nil {
			errs = append(errs, admissionrule.CompileError(compiled.Error, variable, at.Child("expression")))
		}
	}
	return errs
}

var identifier = regexp.MustCompile("^[_a-zA-Z][_a-zA-Z0-9]*$")

// reserved are CEL's reserved words.
var reserved = []string{
	"true", "false", "null", "in", "as", "break", "const", "continue", "else", "for", "function", "if", "import", "let",
	"loop", "package", "namespace", "return", "var", "void", "while",
}

func isIdentifier(name string) bool {
	return identifier.MatchString(name) && !slices.Contains(reserved, name)
}
