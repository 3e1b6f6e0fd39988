package translate_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

// v0.6.0 has written testdata/v0.6.0.txt. Do not rewrite that file: each difference restarts a service after an upgrade.
func TestTemplatesOfV060(t *testing.T) {
	dir, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(dir, "v0.6.0.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	enterProject(t)
	p, err := project.Load(t.Context(), project.Options{Files: []string{"-"}, Stdin: strings.NewReader(string(file))})
	if err != nil {
		t.Fatal(err)
	}
	plan, err := translate.Translate(p, translate.Options{Mounts: translate.MountOptions{Uploads: true}})
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, s := range plan.Services {
		spec, _ := json.Marshal(s.Workload.Object["spec"])
		fmt.Fprintf(&got, "%s %s %s\n", s.Name, s.Workload.GetAnnotations()[translate.AnnotationHash], spec)
	}
	want, err := os.ReadFile(filepath.Join(dir, "v0.6.0.txt"))
	if err != nil || got.String() != string(want) {
		t.Errorf("%v\ngot:\n%s\nwant:\n%s", err, &got, want)
	}
}
