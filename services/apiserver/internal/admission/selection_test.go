package admission_test

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

type denyingHook struct{}

func (denyingHook) Defined(admission.View) bool                     { return true }
func (denyingHook) Admit(context.Context, *admission.Request) error { return errors.New("denied") }
func (denyingHook) Check(context.Context, *admission.Request) error { return errors.New("denied") }

func TestPhasesOfAHookAreDisabledSeparately(t *testing.T) {
	for _, disabled := range []string{"Mutating", "Validating", "Other"} {
		hook := admission.Selection{Disabled: []string{disabled}}.Hook(denyingHook{}, "Mutating", "Validating")
		mutates := hook.Admit(t.Context(), nil) != nil
		validates := hook.Check(t.Context(), nil) != nil
		if mutates == (disabled == "Mutating") || validates == (disabled == "Validating") {
			t.Errorf("without %s: mutates %t, validates %t", disabled, mutates, validates)
		}
	}
}

func TestOwnerReferencesAreCheckedOnlyOnRequest(t *testing.T) {
	obj := &corev1.ConfigMap{}
	kind, _ := kinds.Of(obj)
	for want, enabled := range [][]string{nil, {"OwnerReferencesPermissionEnforcement"}} {
		chain := admission.New(kinds, admission.Options{Selection: admission.Selection{Enabled: enabled}})
		got := len(chain.ForObject(kind, "", obj))
		if got != want {
			t.Errorf("%d plugins with %q, want %d", got, enabled, want)
		}
	}
}
