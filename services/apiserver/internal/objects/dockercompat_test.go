package objects_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/completion"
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
		s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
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
		for level, want := range []string{"`muster upgrade confirm`", ""} {
			if err := replica.Raise(uint32(3 + level)); err != nil {
				t.Fatal(err)
			}
			write(false, "not valid", "annotations["+c.key+"]")
			write(false, c.valid, want)
		}
		write(true, c.other, c.update)
	}
}

func TestRecordOfFinishedWorkNeedsLevel5(t *testing.T) {
	const spec = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}`
	for _, kind := range []string{"deployment", "daemonset"} {
		for level, want := range map[uint32]string{4: "", 5: "[]"} {
			s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
			if err := replica.Raise(level); err != nil {
				t.Fatal(err)
			}
			to := target(t, s, kind, "new")
			obj := manifest(t, to, spec)
			obj.SetAnnotations(map[string]string{completion.Annotation: "[]"})
			created, err := s.Create(admin, to, obj, false)
			if err != nil {
				t.Fatal(err)
			}
			stored, err := created.Decode()
			if err != nil {
				t.Fatal(err)
			}
			if got := stored.GetAnnotations()[completion.Annotation]; got != want {
				t.Errorf("%s at level %d has the record %q, want %q", kind, level, got, want)
			}
		}
	}
}

func TestNewDockerAnnotationsNeedLevel5(t *testing.T) {
	const pod = `serviceAccountName: default, automountServiceAccountToken: false, containers: [{name: c, image: i}]`
	specs := map[string]string{
		"pod":        pod,
		"deployment": `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + pod + `}}`,
	}
	for _, level := range []uint32{4, 5} {
		s, replica := objectstest.NewOver(t, objectstest.NewReplicaLevel1())
		if err := replica.Raise(level); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ kind, key, value string }{
			{"pod", dockercompat.ContainerOptions, `{"c":{"devices":[{"hostPath":"/dev/dri"}]}}`},
			{"pod", dockercompat.ContainerRequests, `{"c":{"id":1,"action":"stop"}}`},
			{"deployment", dockercompat.ContainerOptions, `{"c":{"restart":{}}}`},
		} {
			to := target(t, s, c.kind, "new")
			obj := manifest(t, to, specs[c.kind])
			if d, ok := obj.(*appsv1.Deployment); ok {
				d.Spec.Template.Annotations = map[string]string{c.key: c.value}
			} else {
				obj.SetAnnotations(map[string]string{c.key: c.value})
			}
			if _, err := s.Create(admin, to, obj, true); (err == nil) != (level == 5) {
				t.Errorf("%s with %s at level %d: %v", c.kind, c.value, level, err)
			}
		}
	}
}
