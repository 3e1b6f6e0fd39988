package ingresscheck_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/ingresscheck"
)

func TestRepository(t *testing.T) {
	report, err := ingresscheck.Check(t.Context(), ingresscheck.Config{Paths: []string{"testdata/repository"}, Namespace: "default"})
	if err != nil {
		t.Fatal(err)
	}
	// Each line begins so.
	want := []string{
		"testdata/repository/chart/ingress.yaml",
		"  warning: cannot be parsed (render templates first)",
		"testdata/repository/old.yaml:1: ingress.extensions/old",
		"  warning: extensions/v1beta1 Ingress is not supported",
		"testdata/repository/old.yaml:3: configmap/controller",
		"  warning: ingress-nginx's global settings are ignored (whitelist-source-range)",
		"testdata/repository/shop.yaml:14: ingress.networking.k8s.io/admin",
		`  warning: the class "internal" is served only if`,
		"  warning: configuration-snippet is not supported: use custom-headers",
		"  warning: shop.example.com belongs to namespace default",
		"  note: proxy-buffer-size: responses are streamed",
		"Ingresses: 3, warnings: 6, notes: 1",
	}
	got := strings.Split(strings.TrimSpace(report.String()), "\n")
	for i := range min(len(got), len(want)) {
		if strings.HasPrefix(got[i], want[i]) {
			got[i] = want[i]
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestPathThatIsNotThere(t *testing.T) {
	if _, err := ingresscheck.Check(t.Context(), ingresscheck.Config{Paths: []string{"testdata/none"}}); err == nil {
		t.Error("no error")
	}
}

func TestCommonManifestMistakes(t *testing.T) {
	const manifest = `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: a, annotations: {a: b}}
spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
`
	for text, want := range map[string]string{
		manifest + "---\n" + manifest:                                        "Ingresses: 2, warnings: 0",
		manifest + "status: {loadBalancer: {ingress: [{hostname: theirs}]}}": "Ingresses: 1, warnings: 0",
		strings.Replace(manifest, "annotations", "annotation", 1):            `unknown field "annotation"`,
		strings.Replace(manifest, "kind: I", "kind: i", 1):                   "v1 ingress is not supported",
		strings.Replace(manifest, ".k8s.io", "", 1):                          "networking/v1 Ingress is not supported",
		strings.Replace(manifest, "networking.k8s", "example", 1):            "Ingresses: 0, warnings: 0",
		strings.Replace(manifest, "a: b", "a: true", 1):                      "put the value in quotes",
	} {
		report, err := ingresscheck.Check(t.Context(), ingresscheck.Config{Paths: []string{"-"}, Stdin: strings.NewReader(text), Namespace: "default"})
		if err != nil || !strings.Contains(report.String(), want) {
			t.Errorf("%s\ngives %v%v, want %s", text, report, err, want)
		}
	}
}

func TestTheOlderIngressWins(t *testing.T) {
	var text string
	for _, metadata := range []string{"name: a", "name: b, uid: b, creationTimestamp: 2001-01-01T00:00:00Z", "name: c, uid: c, creationTimestamp: 2000-01-01T00:00:00Z"} {
		text += "---\n{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {" + metadata + "}, spec: {defaultBackend: {service: {name: web}}}}\n"
	}
	report, err := ingresscheck.Check(t.Context(), ingresscheck.Config{Paths: []string{"-"}, Stdin: strings.NewReader(text), Namespace: "default"})
	if err != nil || strings.Count(report.String(), "served by the older Ingress default/c") != 2 {
		t.Error(report, err)
	}
}

func TestATemplateInUTF16IsNotSkipped(t *testing.T) {
	dir, text := t.TempDir(), []byte("\xff\xfe")
	for _, c := range []byte("kind: Ingress\r\n{{- if .Values.on }}\r\n") {
		text = append(text, c, 0)
	}
	if err := os.WriteFile(filepath.Join(dir, "ingress.yaml"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	report, err := ingresscheck.Check(t.Context(), ingresscheck.Config{Paths: []string{dir}})
	if err != nil || !strings.Contains(report.String(), "render templates first") {
		t.Error(report, err)
	}
}
