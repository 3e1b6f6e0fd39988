package admissionrule

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	celgo "github.com/google/cel-go/cel"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	"k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// maxConditions limits the match conditions of a policy or webhook.
const maxConditions = 64

// Expression is a CEL expression with its allowed result types. It implements
// plugincel.NamedExpressionAccessor.
type Expression struct {
	Name, Text string
	Types      []*celgo.Type
}

// GetName returns the name of a variable.
func (e *Expression) GetName() string { return e.Name }

// GetExpression returns the text.
func (e *Expression) GetExpression() string { return e.Text }

// ReturnTypes returns the types that the value may have.
func (e *Expression) ReturnTypes() []*celgo.Type { return e.Types }

// Validation returns a validation expression, which yields a bool.
func Validation(text string) *Expression {
	return &Expression{Text: text, Types: []*celgo.Type{celgo.BoolType}}
}

// Message returns a messageExpression, which yields a string.
func Message(text string) *Expression {
	return &Expression{Text: text, Types: []*celgo.Type{celgo.StringType}}
}

// Annotation returns an audit annotation expression, which yields a string or null.
func Annotation(text string) *Expression {
	return &Expression{Text: text, Types: []*celgo.Type{celgo.StringType, celgo.NullType}}
}

// Variable returns the expression of a policy variable.
func Variable(v admissionregistrationv1.Variable) *Expression {
	return &Expression{Name: v.Name, Text: v.Expression, Types: []*celgo.Type{celgo.AnyType, celgo.DynType}}
}

// Compiler returns the compiler for expressions without variables. It is shared, because it is slow to
// create.
var Compiler = sync.OnceValue(func() plugincel.Compiler {
	return plugincel.NewCompiler(celenv.Base())
})

// Known holds the expressions that an object had before an update. They may use every CEL feature of this
// version. New expressions must also work on the previous version, to allow a rollback.
type Known map[string]bool

// Check compiles an expression.
func (k Known) Check(compiler plugincel.Compiler, e plugincel.ExpressionAccessor, has plugincel.OptionalVariableDeclarations, path *field.Path) field.ErrorList {
	if err := compiler.CompileCELExpression(e, has, k.Environment(e)).Error; err != nil {
		return field.ErrorList{CompileError(err, e, path)}
	}
	return nil
}

// Environment returns the CEL environment for an expression.
func (k Known) Environment(e plugincel.ExpressionAccessor) environment.Type {
	if k[e.GetExpression()] {
		return environment.StoredExpressions
	}
	return environment.NewExpressions
}

// CompileError converts a compiler error to a field error.
func CompileError(err error, e plugincel.ExpressionAccessor, path *field.Path) *field.Error {
	var celErr *cel.Error
	if !errors.As(err, &celErr) {
		return field.InternalError(path, fmt.Errorf("unsupported error type: %w", err))
	}
	switch celErr.Type {
	case cel.ErrorTypeRequired:
		return field.Required(path, celErr.Detail)
	case cel.ErrorTypeInvalid:
		return field.Invalid(path, e.GetExpression(), celErr.Detail)
	}
	return field.InternalError(path, err)
}

// ValidateConditions checks matchConditions. If params is true, they may refer to parameters.
func ValidateConditions(list []admissionregistrationv1.MatchCondition, params bool, known Known, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(list) > maxConditions {
		errs = append(errs, field.TooMany(path, len(list), maxConditions))
	}
	seen, has := map[string]bool{}, plugincel.OptionalVariableDeclarations{HasParams: params, HasAuthorizer: true}
	for i, c := range list {
		at := path.Index(i)
		if text := strings.TrimSpace(c.Expression); text == "" {
			errs = append(errs, field.Required(at.Child("expression"), ""))
		} else {
			errs = append(errs, known.Check(Compiler(), &matchconditions.MatchCondition{Expression: text}, has, at.Child("expression"))...)
		}
		if c.Name == "" {
			errs = append(errs, field.Required(at.Child("name"), ""))
			continue
		}
		errs = append(errs, validators.Invalid(at.Child("name"), c.Name, validation.IsQualifiedName(c.Name))...)
		if seen[c.Name] {
			errs = append(errs, field.Duplicate(at.Child("name"), c.Name))
		}
		seen[c.Name] = true
	}
	return errs
}
