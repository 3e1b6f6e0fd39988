package kustomize_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/kustomize"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

const (
	top       = "kustomization.yaml"
	configMap = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
	builtin   = "apiVersion: builtin\nmetadata: {name: p}\n"
)

type files map[string]string

// write creates files in a new directory. A content of "-> TARGET" is a symlink.
func write(t *testing.T, tree files) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range tree {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, ok := strings.CutPrefix(content, "-> "); ok {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func acceptAll(string) error { return nil }

func TestCheckedBuildIsTheSameInEveryDirectory(t *testing.T) {
	tree := files{
		top:            "resources: [base]\ntransformers: [names]\nconfigMapGenerator: [{name: b, literals: ['url=https://example.com'], files: [logo@2x.txt]}]",
		"logo@2x.txt":  "*&",
		"base/" + top:  "resources: [a.yaml]",
		"base/a.yaml":  configMap + "data: {x: &x one, z: *x}",
		"names/" + top: "resources: [p.yaml]",
		"names/p.yaml": builtin + "kind: PrefixTransformer\nprefix: shop-\nfieldSpecs: [{path: metadata/name}]",
	}
	checked, err := kustomize.Build(write(t, tree), acceptAll)
	if err != nil || len(checked) != 2 || checked[0].Name != "shop-a" || !strings.HasPrefix(checked[1].Name, "shop-b-") {
		t.Fatalf("got %v, %v", checked, err)
	}
	trusted, err := kustomize.Build(write(t, tree), nil)
	if err != nil || manifest.Digest(trusted) != manifest.Digest(checked) {
		t.Errorf("without a check: got %v, %v", trusted, err)
	}
}

func TestBuildReadsAllDocumentsInUTF16(t *testing.T) {
	text := configMap + "---\n" + strings.Replace(configMap, "name: a", "name: b", 1)
	wide := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	all, err := kustomize.Build(write(t, files{top: "resources: [all.yaml]", "all.yaml": wide}), nil)
	if err != nil || len(all) != 2 {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestCheckedBuildRejectsURLs(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("requested %s", r.URL) }))
	defer server.Close()
	fill := strings.NewReplacer("URL", server.URL+"/token/x", "HOST", server.Listener.Addr().String()).Replace
	var trees []files
	for _, text := range []string{
		"resources: [URL]", "RESOURCES: [HTTP://HOST/x]", "bases: [URL]", "components: [git::URL]", "resources: [ssh://HOST/a/b]",
		"crds: [URL]", "configurations: [URL]", "openapi: {path: URL}", "generators: [URL]", "transformers: [URL]", "validators: [URL]",
		"patches: [{path: URL}]", "patchesJson6902: [{path: URL}]", "patchesStrategicMerge: [URL]", "replacements: [{path: URL}]",
		"configMapGenerator: [{name: a, files: [key=URL]}]", "secretGenerator: [{name: a, env: URL}]",
	} {
		trees = append(trees, files{top: fill(text)}, files{top: "resources: [base]", "base/" + top: "-> other", "base/other": fill(text)})
	}
	for _, text := range []string{
		"PatchTransformer\npath: URL", "PatchStrategicMergeTransformer\npaths: [URL]", "ValueAddTransformer\ntargetFilePath: URL",
		"ReplacementTransformer\nreplacements: [{path: URL}]", "SecretGenerator\nenvs: [URL]",
	} {
		config := builtin + "kind: " + fill(text)
		trees = append(trees, files{top: fmt.Sprintf("transformers: [%q]", config)}, files{top: "generators: [p]", "p": config},
			files{top: "validators: [d]", "d/" + top: "resources: [p]", "d/p": config})
	}
	for _, tree := range trees {
		_, err := kustomize.Build(write(t, tree), acceptAll)
		if err == nil || !strings.Contains(err.Error(), "kustomize localize") || strings.Contains(err.Error(), "token") {
			t.Errorf("%v: got %v", tree, err)
		}
	}
}

func TestCheckedBuildRejectsUnsupportedInput(t *testing.T) {
	aliases := configMap + "a0: &a0 [x, x]\n"
	for i := range 40 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for want, tree := range map[string]files{
		"sops decrypt":            {top: "secretGenerator: [{name: a, files: [e]}]", "e": "a: ENC[AES256_GCM,data:eA==,iv:eA==]"},
		"helm template":           {top: "helmCharts: [{name: x}]"},
		"plugin ksops":            {top: "generators: [p]", "p": "apiVersion: viaduct.ai/v1\nkind: ksops\nmetadata: {name: p}"},
		"may only list resources": {top: "transformers: [d]", "d/" + top: "namePrefix: x"},
		"includes itself":         {top: "transformers: [d]", "d/" + top: "resources: [.]"},
		"a.yaml: the manifests":   {top: "resources: [a.yaml]", "a.yaml": aliases},
		"b.yaml: the manifests":   {top: "resources: [b.yaml]", "b.yaml": configMap + "x: &x [*x]"},
		top + ": the manifests":   {top: fmt.Sprintf("patches: [{patch: %q}]", aliases)},
		"encrypted with SOPS":     {top: "secretGenerator: [{name: a, envs: [e]}]", "e": "A=ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]"},
	} {
		_, err := kustomize.Build(write(t, tree), acceptAll)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBuildReturnsTheErrorOfTheCheck(t *testing.T) {
	dir := write(t, files{top: "resources: [base]", "base/" + top: "resources: [a.yaml]", "base/a.yaml": configMap})
	rejection := errors.New("rejected")
	for _, name := range []string{top, "base", "base/" + top, "base/a.yaml"} {
		_, err := kustomize.Build(dir, func(path string) error {
			if strings.HasSuffix(path, filepath.FromSlash(name)) {
				return rejection
			}
			return nil
		})
		if !errors.Is(err, rejection) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
