package objects_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func TestDockerAnnotations(t *testing.T) {
	const pod = `serviceAccountName: default, automountServiceAccountToken: false, containers: [{name: c, image: i}]`
	specs := map[string]string{
		"pod": pod, "service": `ports: [{port: 80}]`,
		"deployment": `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + pod + `}}`,
	}
	for _, c := range []struct{ kind, key, valid, other, update string }{
		{"service", dockercompat.AllPorts, "true", "false", ""},
		{"service", dockercompat.NotReadyFallback, "true", "false", ""},
		{"service", dockercompat.DNSAliases, "a_b", "c", ""},
		{"pod", dockercompat.KeepCompleted, "true", "false", ""},
		{"pod", dockercompat.HostNames, "a_b", "c", "may not remove or update"},
		{"pod", dockercompat.ContainerOptions, `{"c":{"user":"a"}}`, "{}", "may not remove or update"},
		{"deployment", dockercompat.ContainerOptions, `{"c":{"user":"a"}}`, "{}", ""},
	} {
		s, _ := objectstest.New(t)
		to := target(t, s, c.kind, "new")
		write := func(update bool, value, want string) {
			t.Helper()
			obj, annotations := manifest(t, to, specs[c.kind]), map[string]string{c.key: value}
			if d, ok := obj.(*appsv1.Deployment); ok {
				d.Spec.Template.Annotations = annotations
			} else {
				obj.SetAnnotations(annotations)
			}
			var err error
			if update {
				_, err = s.Update(admin, to, obj, false)
			} else {
				_, err = s.Create(admin, to, obj, false)
			}
			if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
				t.Errorf("%s with %s=%s: got %v, want %q", c.kind, c.key, value, err, want)
			}
		}
		write(false, "not valid", "annotations["+c.key+"]")
		write(false, c.valid, "")
		write(true, c.other, c.update)
	}
}
