package render_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/checkout"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/render"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
)

const (
	object  = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
	project = "services: {web: {image: nginx}}"
)

type files map[string]string

func repository(t *testing.T, contents files, paths ...string) render.Repository {
	tree := fstest.MapFS{}
	for name, text := range contents {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	root := t.TempDir()
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	check := func(path string) error {
		if filepath.Base(path) == "module" {
			return &checkout.Error{Path: path, Reason: checkout.Submodule}
		}
		return nil
	}
	return render.Repository{Root: root, Check: check, Namespace: "shop", Source: "shop", Settings: settings.Settings{Paths: paths}}
}

func TestDiscover(t *testing.T) {
	contents := files{"s/a/f": "", "s/b/f": "", "s/.old/f": "", "s/README.md": "", ".deploy/f": "", "module/x/f": ""}
	targets, unmatched, err := repository(t, contents, "./s/*/", "s/a", ".deploy", "typo", "module/x", "s/README.md").Discover()
	got := fmt.Sprint(targets, unmatched, err)
	if got != "[.deploy module s/a s/b] [typo s/README.md] <nil>" {
		t.Error(got)
	}
	_, _, err = repository(t, files{strings.Repeat("d", 201) + "/f": ""}, "*").Discover()
	if err == nil {
		t.Error("an overlong path was accepted")
	}
}

func TestRender(t *testing.T) {
	for name, c := range map[string]struct {
		paths string
		files files
		want  string
	}{
		"application's root": {".", files{
			"README.md": "# Shop", ".github/workflows/ci.yml": "on: push", "package.json": `{"name": "shop"}`,
			"tsconfig.json": "{ // strict\n}", "mkdocs.yml": "site_name: Shop", "k8s/a.yaml": object,
		}, "Manifests 1 [skipped, because they are not Kubernetes manifests: mkdocs.yml] <nil>"},
		"garbage at the root":    {".", files{"a.yaml": object, "b.yaml": "{{ oops"}, "b.yaml:1"},
		"half an object":         {".", files{"a.yaml": object, "b.yaml": "metadata: {name: b}"}, "b.yaml:1"},
		"foreign file in path":   {"d", files{"d/a.yaml": object, "d/b.yaml": "x: y"}, "d/b.yaml is not"},
		"empty":                  {"d", files{"d/README.md": "", "d/a.yaml": "# nothing"}, "nothing is deployed or deleted"},
		"chart":                  {"d", files{"d/Chart.yaml": "name: d"}, "helm template"},
		"submodule":              {"d", files{"d/a.yaml": object, "d/module/f": ""}, "submodule"},
		"nested project":         {"", files{"d/compose.yaml": project, "e/kustomization.yaml": ""}, "from d, e\nthe target is the whole"},
		"only the namespace":     {".", files{"n.yaml": "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"}, "only namespace shop"},
		"own namespace":          {".", files{"a.yaml": object, "n.yaml": "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"}, "Manifests 1 [] <nil>"},
		"nested target":          {". d", files{"a.yaml": object, "d/compose.yaml": project}, "Manifests 1 [] <nil>"},
		"project at the root":    {".", files{"compose.yaml": project}, "project shop"},
		"project in a path":      {"s/*", files{"s/My.Blog/compose.yaml": project}, "project myblog"},
		"kustomization is first": {".", files{"compose.yaml": project, "kustomization.yaml": "resources: [a.yaml]", "a.yaml": object}, "Kustomize 1 [] <nil>"},
	} {
		r := repository(t, c.files, strings.Fields(c.paths)...)
		r.Targets, _, _ = r.Discover()
		target, err := r.Render(t.Context(), r.Targets[0])
		got := fmt.Sprintln(target.Kind, len(target.Manifests), target.Warnings, err)
		if target.Project != nil {
			got = "project " + target.Project.Name
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
