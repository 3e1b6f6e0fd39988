package manifest_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

func TestCheckedSourceReadsOnlyAcceptedFiles(t *testing.T) {
	dir := write(t, map[string]string{"a.yaml": "{apiVersion: v1, kind: Secret, metadata: {name: a}}"})
	file := filepath.Join(dir, "a.yaml")
	read := func(path string, verdict error) error {
		check := func(string) error { return verdict }
		_, err := manifest.Source{Paths: []string{path}, Stdin: strings.NewReader(""), Check: check}.Read(t.Context())
		return err
	}
	for _, verdict := range []error{nil, errors.New("rejected")} {
		if err := read(file, verdict); !errors.Is(err, verdict) {
			t.Errorf("got %v, want %v", err, verdict)
		}
	}
	for _, path := range []string{dir, "-", file + "," + file} {
		if err := read(path, nil); err == nil {
			t.Errorf("%s was read, although it is not a file", path)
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
