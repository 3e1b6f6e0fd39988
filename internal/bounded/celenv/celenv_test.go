package celenv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/cel-go/cel"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/musterhq/muster/internal/bounded/celenv"
)

// evaluate fetches the environment as Kubernetes' libraries do, and returns the result or the error as text.
func evaluate(t *testing.T, expression, text string) string {
	t.Helper()
	celenv.Install()
	env, err := environment.MustBaseEnvSet(environment.DefaultCompatibilityVersion()).NewExpressionsEnv().Extend(cel.Variable("text", cel.StringType))
	if err != nil {
		t.Fatal(err)
	}
	tree, issues := env.Compile(expression)
	if issues.Err() != nil {
		return "compile: " + issues.Errors()[0].Message
	}
	program, err := env.Program(tree)
	if err != nil {
		return err.Error()
	}
	result, _, err := program.Eval(map[string]any{"text": text})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(result.Value())
}

func TestFunctionsThatParseText(t *testing.T) {
	half := strings.Repeat("a{1000}", 6)
	large := half + half
	for _, c := range []struct{ expression, text, want string }{
		{`quantity(text).asInteger()`, "2k", "2000"},
		{`quantity(text).asInteger()`, "two", "quantities must match"},
		{`quantity(text).asInteger()`, "1e-9999", "out of range"},
		{`isQuantity(text)`, "1Gi", "true"},
		{`isQuantity(text)`, "1e-9999", "false"},
		{`"abc".matches(text) && matches("abc", text) && text.matches("b")`, "b+", "true"},
		{`"abab".find(text) + "abab".findAll(text)[1] + string(size("abab".findAll(text, 1)))`, "b", "bb1"},
		{`dyn(1).matches(text)`, "a", "no such overload"},
		{`"a".matches(text)`, large, "20000 instructions"},
		{`"a".find(text)`, large, "20000 instructions"},
		{`"a".findAll(text, 1)`, large, "20000 instructions"},
		{`text.matches("` + large + `")`, "", "compile: the regular expression \""},
		{`text.matches("` + half + `") || text.find(string(b"` + half + `")) == ""`, "", "compile: the regular expressions exceed"},
	} {
		if got := evaluate(t, c.expression, c.text); !strings.Contains(got, c.want) {
			t.Errorf("%.60s with %.20q: got %.200q, want %q", c.expression, c.text, got, c.want)
		}
	}
}
