// Package celenv bounds the CEL functions that parse text. CEL's cost limit charges for a call only after it has returned,
// and by the length of its arguments, so it stops neither quantity("1e-999999999") nor a pattern of a million instructions.
package celenv

import (
	"errors"
	"fmt"
	"sync"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/functions"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/interpreter"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/cel/environment"

	"github.com/musterhq/muster/internal/bounded"
)

// Base returns Kubernetes' base environment, with the limits.
func Base() *environment.EnvSet { return base() }

// Install must precede each use of a library that fetches the base environment itself, as those for CRDs and for
// device selectors do.
func Install() { base() }

// The libraries take no options, so this replaces the environment that they all share.
var base = sync.OnceValue(func() *environment.EnvSet {
	shared := environment.MustBaseEnvSet(environment.DefaultCompatibilityVersion())
	always := environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		ProgramOptions:    []cel.ProgramOption{cel.CustomDecoratorV2(guardCalls(shared.StoredExpressionsEnv()))},
	}
	// Stored expressions must still compile. Their environment has the highest version, so it lacks a removed option.
	onlyNew := environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		RemovedVersion:    version.MajorMinor(2, 0),
		EnvOptions:        literalLimits(),
	}
	limited, err := shared.Extend(always, onlyNew)
	if err != nil {
		panic(fmt.Sprintf("the limits do not fit the CEL environment: %v", err))
	}
	*shared = *limited
	return shared
})

// guard checks one argument of a function. The receiver is argument 0.
type guard struct {
	argument int
	check    func(text string) ref.Val // returns the call's result, or nil to continue
}

var guards = map[string]guard{
	"quantity":   {0, checkQuantity},
	"isQuantity": {0, checkIsQuantity},
	"matches":    {1, checkPattern},
	"find":       {1, checkPattern},
	"findAll":    {1, checkPattern},
}

func checkQuantity(text string) ref.Val {
	_, err := bounded.Quantity(text)
	return limitError(err)
}

func checkIsQuantity(text string) ref.Val {
	if checkQuantity(text) != nil {
		return types.False
	}
	return nil
}

func checkPattern(text string) ref.Val {
	return limitError(bounded.CheckRegexp(text, bounded.MaxInstructions))
}

// limitError leaves other errors to the function, which reports them in Kubernetes' words.
func limitError(err error) ref.Val {
	if bounded.IsLimit(err) {
		return types.WrapErr(err)
	}
	return nil
}

// guardCalls returns a decorator that puts the guards before env's functions.
func guardCalls(env *cel.Env) interpreter.InterpretableDecoratorV2 {
	originals := map[string]*functions.Overload{}
	for name := range guards {
		original, err := dispatcher(env, name)
		if err != nil {
			panic(fmt.Sprintf("guard the CEL function %s: %v", name, err))
		}
		originals[name] = original
	}
	return func(node interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := node.(interpreter.InterpretableCall)
		if !ok || originals[call.Function()] == nil {
			return node, nil
		}
		guarded := guards[call.Function()].before(originals[call.Function()])
		return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), guarded), nil
	}
}

// dispatcher returns the binding that selects among a function's overloads.
func dispatcher(env *cel.Env, name string) (*functions.Overload, error) {
	bindings, err := env.Functions()[name].Bindings()
	if err != nil {
		return nil, err
	}
	for _, binding := range bindings {
		if binding.Operator == name {
			return binding, nil
		}
	}
	return nil, errors.New("the function has no binding")
}

func (g guard) before(original *functions.Overload) functions.FunctionOp {
	return func(args ...ref.Val) ref.Val {
		if text, ok := args[g.argument].(types.String); ok {
			if result := g.check(string(text)); result != nil {
				return result
			}
		}
		switch {
		case original.OperandTrait != 0 && !args[0].Type().HasTrait(original.OperandTrait):
			return types.NewErr("no such overload: %s", original.Operator)
		case original.Unary != nil:
			return original.Unary(args[0])
		case original.Binary != nil:
			return original.Binary(args[0], args[1])
		}
		return original.Function(args...)
	}
}
