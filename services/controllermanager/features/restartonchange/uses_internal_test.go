package restartonchange

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func TestUses(t *testing.T) {
	const volumes = `
volumes:
- {name: whole, configMap: {name: a}}
- {name: items, secret: {secretName: b, items: [{key: x, path: dir/x}, {key: z, path: dirty}]}}
- {name: both, projected: {sources: [{configMap: {name: c, optional: true}}, {secret: {name: d, items: [{key: x, path: x}]}}]}}
`
	for spec, want := range map[string]string{
		`containers: [{name: unmounted}]`:                                                   "[]",
		`initContainers: [{envFrom: [{configMapRef: {name: a}}, {secretRef: {name: b}}]}]`:  "[configmap/a secret/b]",
		`containers: [{env: [{value: v}, {valueFrom: {secretKeyRef: {name: b, key: x}}}]}]`: "[key x of secret/b]",
		`containers: [{volumeMounts: [{name: whole}]}]`:                                     "[configmap/a]",
		`containers: [{volumeMounts: [{name: whole, subPath: x}]}]`:                         "[subPath key x of configmap/a]",
		`containers: [{volumeMounts: [{name: whole, subPathExpr: $(X)}]}]`:                  "[configmap/a]",
		`containers: [{volumeMounts: [{name: items}]}]`:                                     "[key x of secret/b key z of secret/b]",
		`containers: [{volumeMounts: [{name: items, subPath: dir}]}]`:                       "[key x of secret/b]",
		`containers: [{volumeMounts: [{name: both}]}]`:                                      "[optional configmap/c key x of secret/d]",
	} {
		var pod corev1.PodSpec
		if err := yaml.UnmarshalStrict([]byte(spec+volumes), &pod); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(usesOf(&pod)); got != want {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}
