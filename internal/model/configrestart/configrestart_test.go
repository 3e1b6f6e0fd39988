package configrestart_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
)

func TestValidate(t *testing.T) {
	for value, valid := range map[string]bool{
		"true": true, "false": true, "configmap/a": true, "configmap/a, secret/b.c": true,
		"": false, "yes": false, "a": false, "configmap/": false, "configmap/a,": false, "ConfigMap/a": false,
		"pod/a": false, "secret/other/b": false, "true,secret/b": false,
	} {
		if errs := configrestart.Validate(map[string]string{configrestart.Annotation: value}); (len(errs) == 0) != valid {
			t.Errorf("%q: %v", value, errs)
		}
	}
	if errs := configrestart.Validate(nil); len(errs) > 0 {
		t.Errorf("without the annotation: %v", errs)
	}
}

func TestTheCABundleMustBeListed(t *testing.T) {
	bundle := configrestart.Source{Kind: configrestart.ConfigMap, Name: "kube-root-ca.crt"}
	for value, want := range map[string]bool{"true": false, bundle.String(): true} {
		if s, _ := configrestart.Parse(value); s.Has(bundle) != want {
			t.Errorf("%q selects the CA bundle: %v", value, !want)
		}
	}
}

func TestACopiedStateHasNoEffect(t *testing.T) {
	pod := &corev1.Pod{UID: "1"}
	pod.Annotations = map[string]string{configrestart.StateAnnotation: configrestart.Mark{State: configrestart.Due}.Value(pod)}
	if got := configrestart.StateOf(pod); got != configrestart.Due {
		t.Errorf("state %q", got)
	}
	pod.UID = "2"
	if got := configrestart.StateOf(pod); got != configrestart.Current {
		t.Errorf("state of the copy %q", got)
	}
}

func TestMarkOf(t *testing.T) {
	restart := configrestart.Restart{Began: time.Unix(1000, 0), Corrected: time.Unix(2000, 0)}
	due := configrestart.Mark{State: configrestart.Due, Restart: restart}
	pod := &corev1.Pod{UID: "1"}
	for value, want := range map[string]configrestart.Mark{
		due.Value(pod):    due,
		"due,1000,2000 1": due,
		"outdated 1":      {State: configrestart.Outdated},
		"due,soon 1":      {State: configrestart.Outdated},
		"recreate 1":      {State: configrestart.Due},
		"":                {},
	} {
		pod.Annotations = map[string]string{configrestart.StateAnnotation: value}
		if got := configrestart.MarkOf(pod); got != want {
			t.Errorf("%q: got %+v, want %+v", value, got, want)
		}
	}
}
