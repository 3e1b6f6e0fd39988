package manifest_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/apply/manifest"
)

func TestCheckSeesEveryPathExceptHiddenFiles(t *testing.T) {
	dir := write(t, map[string]string{"sub/a.yaml": "{apiVersion: v1, kind: Secret, metadata: {name: a}}", ".ci/x.yaml": "a: b", ".lint.yaml": "a: b"})
	rejection := errors.New("rejected")
	for name, want := range map[string]error{".": rejection, "sub": rejection, "sub/a.yaml": rejection, ".ci": nil} {
		check := func(path string) error {
			if path == filepath.Join(dir, name) {
				return rejection
			}
			return nil
		}
		_, err := manifest.Source{Paths: []string{dir}, Recursive: true, Check: check}.Read(t.Context())
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestCiphertextIsRejected(t *testing.T) {
	const value = "ENC[AES256_GCM,data:a/b/,iv:eA==,tag:eA==,type:str]"
	for text, want := range map[string]bool{
		"apiVersion: v1\nkind: Secret\nstringData: {a: %q}":         true,
		"apiVersion: %q\nkind: %[1]q":                               true,
		"apiVersion: v1\nkind: ConfigMap\ndata: {help: 'as in %q'}": false,
		"apiVersion: a.b/v1\nkind: SopsSecret\nspec: {a: %q}":       false,
	} {
		_, err := manifest.Source{}.Parse(fmt.Appendf(nil, text+"\nmetadata: {name: a}", value), "a.yaml")
		if (err != nil) != want || (want && !strings.Contains(err.Error(), "sops decrypt")) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestDigestDependsOnlyOnTheObjects(t *testing.T) {
	a := manifest.Manifest{Name: "a", JSON: []byte("{}"), From: "old.yaml:1"}
	b := manifest.Manifest{Name: "b", JSON: []byte(`{"n":1}`)}
	before := manifest.Digest([]manifest.Manifest{a, b})
	a.From = "new.yaml:2"
	if manifest.Digest([]manifest.Manifest{b, a}) != before {
		t.Error("moving an object changed the digest")
	}
	if err := a.Annotate("x", "y"); err != nil || manifest.Digest([]manifest.Manifest{a, b}) == before {
		t.Errorf("changing an object kept the digest: %v", err)
	}
}
