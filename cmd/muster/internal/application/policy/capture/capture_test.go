package capture_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
)

const claim = `{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}}`

func workload(kind, container string) string {
	group := map[string]string{"Deployment": "apps", "Job": "batch"}[kind]
	return fmt.Sprintf(`{"apiVersion": "%s/v1", "kind": %q, "metadata": {"name": "x"}, "spec": {"template": {"spec": {"containers": [{%s}]}}}}`,
		group, kind, container)
}

func decode(manifests ...string) (objects []prune.Object) {
	for _, manifest := range manifests {
		o, err := prune.Decode([]byte(manifest))
		if err != nil {
			panic(err)
		}
		objects = append(objects, o)
	}
	return objects
}

func TestEndangers(t *testing.T) {
	const old, variable = `"image": "a:1"`, `"image": "a:1", "env": [{"name": "A"}]`
	web, job := workload("Deployment", old), workload("Job", old)
	before := decode(claim, web, job)
	for name, c := range map[string]struct {
		capture.Update
		want bool
	}{
		"variable":        {capture.Update{Before: before, After: decode(claim, workload("Deployment", variable), job)}, false},
		"removal":         {capture.Update{Before: before, After: decode(claim)}, false},
		"image":           {capture.Update{Before: before, After: decode(claim, workload("Deployment", `"image": "a:2"`))}, true},
		"command":         {capture.Update{Before: before, After: decode(claim, workload("Deployment", old+`, "args": ["migrate"]`))}, true},
		"new service":     {capture.Update{Before: decode(claim), After: decode(claim, web)}, true},
		"no data":         {capture.Update{Before: decode(web), After: decode(web, job), RepeatsTasks: true}, false},
		"changed task":    {capture.Update{Before: before, After: decode(claim, workload("Job", variable))}, true},
		"repeated task":   {capture.Update{Before: before, After: before, RepeatsTasks: true}, true},
		"skipped task":    {capture.Update{Before: before, After: decode(claim, workload("Job", variable)), SkipsTasks: true}, false},
		"unknown objects": {capture.Update{ChangesUnknown: true}, true},
	} {
		if got := c.Endangers(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
