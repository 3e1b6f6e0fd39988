package manifest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// write makes files in a directory.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// told is what a manifest is and where it is from, without the directory.
func told(dir string, manifests []manifest.Manifest) []string {
	var out []string
	for _, m := range manifests {
		out = append(out, fmt.Sprintf("%s %s", m, strings.TrimPrefix(m.From, dir+"/")))
	}
	return out
}

const two = `# the first document is a comment
---

apiVersion: v1
kind: ConfigMap
metadata: {name: a}
---
# and this one has something before it
apiVersion: apps/v1
kind: Deployment
metadata:
  name: b
  namespace: shop
data: |
  --- is no end here
--- # but this is
`

func TestRead(t *testing.T) {
	dir := write(t, map[string]string{
		"b.yaml": two,
		"a.json": `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"}}` + "\n\n" + `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"t"}}`,
		"c.yml": `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Service, metadata: {name: one}}
- {apiVersion: v1, kind: ConfigMapList, items: [{metadata: {name: two}}]}
`,
		"E.YAML": "{apiVersion: v1, kind: Pod, metadata: {name: loud}}", "readme.txt": "no manifest", "below/d.yaml": "{apiVersion: v1, kind: Namespace, metadata: {name: ns}}", "empty.yaml": "",
	})
	flat := []string{
		"secret/s a.json:1", "secret/t a.json:3", "configmap/a b.yaml:4", "deployment.apps/b b.yaml:9",
		"service/one c.yml:2, item 1", "configmap/two c.yml:2, item 2, item 1", "pod/loud E.YAML:1",
	}
	deep := slices.Insert(slices.Clone(flat), 4, "namespace/ns below/d.yaml:1")
	for _, test := range []struct {
		source manifest.Source
		want   []string
	}{
		{manifest.Source{Paths: []string{dir}}, flat},
		{manifest.Source{Paths: []string{dir}, Recursive: true}, deep},
		{manifest.Source{Paths: []string{filepath.Join(dir, "a.json") + "," + filepath.Join(dir, "E.YAML")}}, []string{"secret/s a.json:1", "secret/t a.json:3", "pod/loud E.YAML:1"}},
		{manifest.Source{Paths: []string{filepath.Join(dir, "a.json"), "-"}, Stdin: strings.NewReader(two)},
			[]string{"secret/s a.json:1", "secret/t a.json:3", "configmap/a stdin:4", "deployment.apps/b stdin:9"}},
	} {
		got, err := test.source.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if names := told(dir, got); !sameSet(names, test.want) {
			t.Errorf("%+v:\n got %q\nwant %q", test.source.Paths, names, test.want)
		}
	}
}

// A link may lead to the directory, as to the current one of several releases.
func TestReadLink(t *testing.T) {
	dir := write(t, map[string]string{"v2/a.yaml": "{apiVersion: v1, kind: Pod, metadata: {name: a}}"})
	link := filepath.Join(dir, "current")
	if err := os.Symlink("v2", link); err != nil {
		t.Fatal(err)
	}
	got, err := manifest.Source{Paths: []string{link}}.Read(t.Context())
	if names := told(dir, got); err != nil || !slices.Equal(names, []string{"pod/a current/a.yaml:1"}) {
		t.Errorf("%q, %v", names, err)
	}
}

// Of a key that is given twice the last one counts, for those who want that.
func TestReadLenient(t *testing.T) {
	text := "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nmetadata: {name: b}\n"
	got, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text), Lenient: true}.Read(t.Context())
	if err != nil || len(got) != 1 || got[0].Name != "b" {
		t.Errorf("%v, %v", got, err)
	}
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// What is wrong is told with its place.
func TestReadRefuses(t *testing.T) {
	for name, test := range map[string]struct{ text, want string }{
		"no object":   {"- 1\n- 2\n", "x.yaml:1: not a Kubernetes object"},
		"no kind":     {"---\nmetadata: {name: a}\n", "x.yaml:2: not a Kubernetes object: apiVersion and kind are required"},
		"no name":     {"apiVersion: v1\nkind: Pod\n", "x.yaml:1: Pod has no metadata.name"},
		"other case":  {"apiVersion: v1\nkind: Pod\nmetaData: {name: a}\n", "x.yaml:1: Pod has no metadata.name"},
		"no YAML":     {"apiVersion: v1\n  kind: Pod\n", "x.yaml:2: invalid YAML: "},
		"twice a key": {"apiVersion: v1\nkind: Pod\nkind: Pod\n", `"kind" already set`},
		"no JSON":     {"{\n\"a\": 1,\n}", "x.yaml:1: "},
		"no version":  {"apiVersion: apps/\nkind: Pod\nmetadata: {name: a}\n", `x.yaml:1: apiVersion "apps/" has no version`},
		"bad version": {"apiVersion: a/b/c\nkind: Pod\nmetadata: {name: a}\n", "unexpected GroupVersion string"},
	} {
		dir := write(t, map[string]string{"x.yaml": test.text})
		_, err := manifest.Source{Paths: []string{dir}}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v; want %q", name, err, test.want)
		}
	}
	empty := write(t, map[string]string{"below/x.yaml": ""})
	if _, err := (manifest.Source{Paths: []string{empty}}).Read(t.Context()); err == nil || !strings.Contains(err.Error(), "-R") {
		t.Errorf("a directory without manifests: %v", err)
	}
	for name, want := range map[string]string{"kustomization.yaml": ", or kubectl kustomize ", "Chart.yaml": "must be rendered with helm: helm template "} {
		dir := write(t, map[string]string{name: "apiVersion: v2\nname: shop\n", "x.yaml": ""})
		for _, path := range []string{dir, filepath.Join(dir, name)} {
			if _, err := (manifest.Source{Paths: []string{path}}).Read(t.Context()); err == nil || !strings.Contains(err.Error(), want+dir+" | muster apply") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
	if _, err := (manifest.Source{Paths: []string{"/none"}}).Read(t.Context()); err == nil {
		t.Error("a path that is not there was read")
	}
}

// What others need comes first, whatever the order of the files.
func TestOrder(t *testing.T) {
	// A directory with an operator, the worst way round. Kinds of users are told from
	// Kubernetes' own by their group.
	const wanted = "v1 Namespace, apiextensions.k8s.io/v1 CustomResourceDefinition, scheduling.k8s.io/v1 PriorityClass, v1 ResourceQuota, networking.k8s.io/v1 NetworkPolicy, " +
		"v1 ServiceAccount, v1 ConfigMap, v1 PersistentVolumeClaim, rbac.authorization.k8s.io/v1 Role, rbac.authorization.k8s.io/v1 RoleBinding, " +
		"v1 Service, apps/v1 Deployment, apiregistration.k8s.io/v1 APIService, admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration, " +
		"serving.example.com/v1 Service"
	var text strings.Builder
	kinds := strings.Split(wanted, ", ")
	for i, kind := range slices.Backward(kinds) {
		version, name, _ := strings.Cut(kind, " ")
		fmt.Fprintf(&text, "{apiVersion: %s, kind: %s, metadata: {name: a%d}}\n---\n", version, name, i)
	}
	manifests, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text.String())}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, i := range manifest.Order(manifests) {
		got = append(got, manifests[i].GroupVersion().String()+" "+manifests[i].Kind)
	}
	if !slices.Equal(got, kinds) {
		t.Errorf("order:\n%s\nwant:\n%s", strings.Join(got, ", "), wanted)
	}
}

func TestPodsComeAfterDriversAndClaims(t *testing.T) {
	for _, kind := range []string{"storage.k8s.io/v1, kind: CSIDriver", "resource.k8s.io/v1, kind: DeviceClass", "resource.k8s.io/v1, kind: ResourceClaimTemplate"} {
		text := "{apiVersion: v1, kind: Pod, metadata: {name: a}}\n---\n{apiVersion: " + kind + ", metadata: {name: a}}"
		manifests, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text)}.Read(t.Context())
		if err != nil || !slices.Equal(manifest.Order(manifests), []int{1, 0}) {
			t.Errorf("%s does not precede the pod: %v", kind, err)
		}
	}
}

func TestSetNamespace(t *testing.T) {
	source := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","labels":{"a":"b"}},"spec":{"x":1.50}}`)}
	manifests, err := source.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := manifests[0].SetNamespace("shop"); err != nil {
		t.Fatal(err)
	}
	want := `{"apiVersion":"v1","kind":"Pod","metadata":{"labels":{"a":"b"},"name":"p","namespace":"shop"},"spec":{"x":1.50}}`
	if got := string(manifests[0].JSON); got != want || manifests[0].Namespace != "shop" {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
