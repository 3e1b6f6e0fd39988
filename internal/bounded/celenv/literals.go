package celenv

import (
	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"

	"github.com/musterhq/muster/internal/bounded"
)

// literalLimits bound the constant patterns, which are compiled with the expression and kept with it.
func literalLimits() []cel.EnvOption {
	return []cel.EnvOption{
		cel.Macros(cel.ReceiverMacro("matches", 1, checkLiteral), cel.GlobalMacro("matches", 2, checkLiteral)),
		cel.ASTValidators(patternTotal{}),
	}
}

// checkLiteral is a macro that expands to nothing. Only a macro runs before CEL's own validator, which compiles the first
// argument of matches.
func checkLiteral(helper cel.MacroExprFactory, _ ast.Expr, args []ast.Expr) (ast.Expr, *cel.Error) {
	if err := bounded.CheckRegexp(literal(args[0]), bounded.MaxInstructions); bounded.IsLimit(err) {
		return nil, helper.NewError(args[0].ID(), err.Error())
	}
	return nil, nil
}

// patternTotal limits the constant patterns of an expression together.
type patternTotal struct{}

// Name implements cel.ASTValidator.
func (patternTotal) Name() string { return "muster.validator.pattern_total" }

// Validate implements cel.ASTValidator.
func (patternTotal) Validate(_ *cel.Env, _ cel.ValidatorConfig, tree *ast.AST, issues *cel.Issues) {
	total := 0
	for _, call := range ast.MatchDescendants(ast.NavigateAST(tree), ast.KindMatcher(ast.CallKind)) {
		// Only the functions with a pattern have a guard on argument 1.
		if guards[call.AsCall().FunctionName()].argument != 1 {
			continue
		}
		// A conversion of a constant, such as string(b"a"), is constant too.
		for _, constant := range ast.MatchDescendants(call.Children()[1], ast.ConstantValueMatcher()) {
			size, err := bounded.Instructions(literal(constant))
			total += size
			if bounded.IsLimit(err) {
				issues.ReportErrorAtID(constant.ID(), "%v", err)
				return
			}
		}
		if total > bounded.MaxInstructions {
			issues.ReportErrorAtID(call.ID(), "the regular expressions exceed the limit of %d instructions; use smaller repetition counts",
				bounded.MaxInstructions)
			return
		}
	}
}

// literal returns the text of a string or bytes constant, and "" for any other expression.
func literal(expr ast.Expr) string {
	switch value := expr.AsLiteral().(type) {
	case types.String:
		return string(value)
	case types.Bytes:
		return string(value)
	}
	return ""
}
