package policy

import (
	"fmt"
	"sync"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
)

// plain compiles the expressions of all policies without variables. Creating a compiler takes 5 ms.
var plain = sync.OnceValues(composed)

func composed() (*plugincel.CompositedCompiler, error) {
	c, err := plugincel.NewCompositedCompiler(celenv.Base())
	if err != nil {
		return nil, fmt.Errorf("create CEL compiler: %w", err)
	}
	return c, nil
}

// newCompiler returns a compiler with the given variables.
func newCompiler(variables []admissionregistrationv1.Variable, has plugincel.OptionalVariableDeclarations) (*plugincel.CompositedCompiler, error) {
	if len(variables) == 0 {
		return plain()
	}
	c, err := composed()
	if err != nil {
		return nil, err
	}
	for _, v := range variables {
		c.CompileAndStoreVariable(admissionrule.Variable(v), has, environment.StoredExpressions)
	}
	return c, nil
}

// conditions compiles a policy's matchConditions. It returns nil if there are none.
func conditions(c *plugincel.CompositedCompiler, policy string, list []admissionregistrationv1.MatchCondition, failure *admissionregistrationv1.FailurePolicyType, has plugincel.OptionalVariableDeclarations) matchconditions.Matcher {
	if len(list) == 0 {
		return nil
	}
	all := make([]plugincel.ExpressionAccessor, len(list))
	for i := range list {
		all[i] = (*matchconditions.MatchCondition)(&list[i])
	}
	return matchconditions.NewMatcher(c.CompileCondition(all, has, environment.StoredExpressions), failure, "policy", "validate", policy)
}
