package admission_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// annotated returns an object of a kind with a pod template. "~" stands for "muster.io/".
func annotated(t *testing.T, kind, meta, spec string) registry.Object {
	t.Helper()
	text := fmt.Sprintf("%s\nmetadata: {namespace: ns, name: web, %s}\nspec: {%s}", kind, meta, spec)
	for _, obj := range stored(t, strings.ReplaceAll(text, "~", "muster.io/")) {
		return obj
	}
	return nil
}

func TestAnnotations(t *testing.T) {
	const owned = "ownerReferences: [{kind: Deployment, name: web, controller: true}]"
	v := stored(t, namespace(""), account)
	for _, c := range []struct{ kind, meta, spec, want string }{
		{"deployment", `annotations: {~rollout: canary, ~rollout-steps: "5% 1m", ~rollout-query: up == 0, ~rollout-state: x, ~rollout-request: x}`, "", ""},
		{"deployment", `annotations: {~rollout: canary, ~rollout-steps: "5"}`, "", `is invalid: metadata.annotations[muster.io/rollout-steps]: Invalid value: "5": must be 1 to 20 steps, such as`},
		{"deployment", `annotations: {~rollout: canary, ~rollout-step: x}`, "", "did you mean muster.io/rollout-steps?"},
		{"deployment", `annotations: {~rollout: canary, ~rollout-header: x}`, "", "did you mean muster.io/rollout-preview-header?"},
		{"deployment", `annotations: {~rollouts: canary}`, "", "did you mean muster.io/rollout?"},
		{"deployment", `annotations: {~rollout-analysis: x}`, "", "the known annotations are muster.io/rollout, "},
		{"deployment", `annotations: {~rollout-observe: 1m}`, "", "requires the annotation muster.io/rollout"},
		{"deployment", `annotations: {~rollout: blue-green}`, "strategy: {type: Recreate}", "Recreate forbids"},
		{"deployment", `annotations: {~rollout: blue-green}`, "strategy: {rollingUpdate: {maxSurge: 0%}}", "maxSurge 0 forbids"},
		{"deployment", `annotations: {~rollout: rolling}`, "strategy: {type: Recreate}", ""},
		{"deployment", `annotations: {~rollout: rolling, ~rollout-query: "rate(x"}`, "", "parse error"},
		{"deployment", `annotations: {~rollout: rolling, ~rollout-query: "x[1m]"}`, "", "it returns a range vector"},
		{"deployment", "", "template: {metadata: {annotations: {~rollout: canary}}}", "spec.template.metadata.annotations[muster.io/rollout]: Forbidden: belongs in metadata.annotations"},
		{"statefulset", `annotations: {~rollout: canary}`, "", `must be "rolling" for a StatefulSet`},
		{"statefulset", `annotations: {~restart-on-change: secret/a}`, "", ""},
		{"statefulset", `annotations: {~restart-on-change: a}`, "", `must be "true", "false", or a list`},
		{"statefulset", "", `template: {metadata: {annotations: {~restart-on-change: "true"}}}`, "not in the pod template"},
		{"cronjob", `annotations: {~rollout: rolling}`, "", "applies only to Deployments"},
		{"replicaset", `annotations: {~rollout: canary, ~rollout-step: x}`, "", ""},
		{"replicaset", owned, "template: {metadata: {annotations: {~rollout: canary, ~sleep-after: x}}}", ""},
		{"daemonset", "", "template: {metadata: {annotations: {~sleep-after: x}}}", "must be a duration of at least 1s"},
		{"pod", `annotations: {~sleep-after: x}`, "", "must be a duration of at least 1s"},
		{"pod", owned + `, annotations: {~sleep-after: x}`, "", ""},
	} {
		obj := annotated(t, c.kind, c.meta, c.spec)
		if got := admit(t, v, obj, nil).err; !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s {%s} {%s}: got %q, want %q", c.kind, c.meta, c.spec, got, c.want)
		}
		if got := admit(t, v, obj, obj).err; got != "" {
			t.Errorf("%s {%s} {%s} cannot be updated: %s", c.kind, c.meta, c.spec, got)
		}
	}
}

func TestCombinationsThatWeakenARolloutWarn(t *testing.T) {
	v := stored(t, namespace(""), account)
	for spec, want := range map[string]string{
		"replicas: 1, strategy: {rollingUpdate: {maxSurge: 0}}":     "replaces the only pod",
		"template: {metadata: {annotations: {~sleep-after: 119s}}}": "set muster.io/sleep-after to 2m0s or more",
		"template: {metadata: {annotations: {~sleep-after: 2m}}}":   "",
	} {
		result := admit(t, v, annotated(t, "deployment", "annotations: {~rollout: canary}", spec), nil)
		if got := strings.Join(result.warnings, "\n"); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", spec, got, want)
		}
	}
}

func TestChangedAnnotationsAreChecked(t *testing.T) {
	v := stored(t, namespace(""))
	for _, c := range []struct{ old, meta, spec string }{
		{`annotations: {~rollout: "on"}`, `annotations: {~rollout: "yes"}`, ""},
		{`annotations: {~rollout: canary}`, `annotations: {~rollout: canary}`, "strategy: {type: Recreate}"},
		{`annotations: {~rollout: canary, ~rollout-steps: 1% 1m}`, `annotations: {~rollout: blue-green, ~rollout-steps: 1% 1m}`, ""},
	} {
		if admit(t, v, annotated(t, "deployment", c.meta, c.spec), annotated(t, "deployment", c.old, "")).err == "" {
			t.Errorf("the change from {%s} to {%s} {%s} is admitted", c.old, c.meta, c.spec)
		}
	}
}

func TestKeysWithoutAnEffectWarn(t *testing.T) {
	const (
		claim    = "set it on the PersistentVolume, or use a StorageClass with the parameter "
		scraped  = `prometheus.io/scrape: "true", prometheus.io/port: "80"`
		template = "move it to spec.template.metadata.annotations"
	)
	for _, c := range []struct{ kind, meta, spec, want string }{
		{"deployment", "annotations: {~sleep-after: 1m}", "", "metadata.annotations[muster.io/sleep-after] has no effect here: " + template},
		{"deployment", "annotations: {~record-metrics: a}", "", template},
		{"deployment", "annotations: {~Rollout: canary}", "", "is unknown: did you mean muster.io/rollout?"},
		{"deployment", "annotations: {~restart-on-changes: x}", "", "did you mean muster.io/restart-on-change?"},
		{"deployment", "annotations: {~sleep: 1m}", "", "did you mean muster.io/sleep-after? If so, " + template},
		{"deployment", "annotations: {muster.dev/rollout: canary}", "", "did you mean muster.io/rollout?"},
		{"deployment", "annotations: {muster.io.rollout: canary}", "", "did you mean muster.io/rollout?"},
		{"deployment", "annotations: {mustermann.de/rollout: a, muster.example.com/backup: a}", "", ""},
		{"service", "", "loadBalancerClass: ~node", "did you mean muster.io/nodes or muster.io/pool?"},
		{"service", "", "loadBalancerClass: ~pool", ""},
		{"ingressclass", "", "controller: ~ingress-controller", "did you mean muster.io/ingress?"},
		{"deployment", "annotations: {~colour: red}", "", "is unknown, and has no effect"},
		{"deployment", "labels: {~rollout: canary}", "", "metadata.labels[muster.io/rollout] has no effect here: move it to metadata.annotations"},
		{"deployment", "annotations: {~rollout: canary, ~rollout-state: x, muster.example.com/team: a}, labels: {muster: a}", "", ""},
		{"deployment", "", "template: {metadata: {annotations: {~sleepAfter: 1m}}}", "did you mean muster.io/sleep-after?"},
		{"deployment", "", "template: {metadata: {annotations: {~record-metrics: a}}}", "the pod has no metrics endpoint"},
		{"deployment", "", `template: {metadata: {annotations: {~record-metrics: "a, b", ` + scraped + "}}}", ""},
		{"deployment", "", `template: {metadata: {annotations: {~record-metrics: "http_*", ` + scraped + "}}}", `"http_*" is not recorded`},
		{"replicaset", "annotations: {~rollout: canary}", "", ""},
		{"statefulset", "", "volumeClaimTemplates: [{metadata: {annotations: {~standby: x}}}]", "volumeClaimTemplates[0].metadata"},
		{"cronjob", "", "jobTemplate: {metadata: {annotations: {~sleep-after: 1m}}}", "move it to spec.jobTemplate.spec.template.metadata"},
		{"pod", "", "volumes: [{name: a, ephemeral: {volumeClaimTemplate: {metadata: {annotations: {~backup: x}}, spec: {}}}}]", claim + "backup"},
		{"persistentvolumeclaim", "annotations: {~standby: x}", "", claim + "standby"},
		{"persistentvolumeclaim", "annotations: {~standbyInterval: x}", "", claim + "standbyInterval"},
		{"persistentvolumeclaim", "annotations: {~move-to: x}", "", "Muster writes this annotation on the PersistentVolume"},
		{"persistentvolume", "annotations: {~failover: automatic}", "", "has no effect without the annotation muster.io/standby"},
		{"persistentvolume", `annotations: {~failover: automatic, ~standby: "true"}`, "", ""},
		{"service", "annotations: {~health-check-interval: 1s}", "", "muster.io/health-check-path is required"},
		{"service", "annotations: {~healthcheck-path: /}", "", "did you mean muster.io/health-check-path?"},
		{"ingress", "annotations: {~health-check-path: /}", "", "set it on the Service"},
		{"ingress", "annotations: {~share-hosts-with: a b}", "", `"a b" is not a namespace`},
		{"node", `annotations: {~ingress: "true"}`, "", "move it to metadata.labels"},
		{"node", `labels: {~ingress: "True"}`, "", "use true or false"},
	} {
		obj := annotated(t, c.kind, c.meta, c.spec)
		kind, _ := kinds.Of(obj)
		got := admission.KeyWarnings(kind, obj)
		if (c.want == "" && got != nil) || (c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want))) {
			t.Errorf("%s {%s} {%s}: got %q, want %q", c.kind, c.meta, c.spec, got, c.want)
		}
	}
}

func TestStorageClassesWithoutAnEffectWarn(t *testing.T) {
	for fields, want := range map[string]string{
		"provisioner: muster.io/local":                                 "",
		"provisioner: local.muster.io":                                 "did you mean muster.io/local?",
		"provisioner: example.com\nparameters: {standby: a}":           "",
		"provisioner: example.com\nparameters: {muster.io/standby: a}": "parameters[muster.io/standby] has no effect",
	} {
		for _, obj := range stored(t, "storageclass\n"+fields) {
			kind, _ := kinds.Of(obj)
			if got := strings.Join(admission.KeyWarnings(kind, obj), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", fields, got, want)
			}
		}
	}
}
