package project_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// laxFile has syntax that compose-go's parser rejects, and values that an encoder could change.
const laxFile = `x-base: &base
  image: "web"#comment
services:
  web:
    <<: *base
    command: [wget, -O, -, URL, -]
    user: nobody
    environment: {UNSET: , NUMBER: 010, QUOTED: "010"}
    labels:
      folded: >
        a
          b
        c
---
services:
  web:
    user: !reset
`

func checkLaxService(t *testing.T, p *project.Project, name string) {
	t.Helper()
	s := p.Services[name]
	got := append(s.Command, s.Image, s.User, *s.Environment["NUMBER"], *s.Environment["QUOTED"], s.Labels["folded"])
	want := []string{"wget", "-O", "-", "URL", "-", "web", "", "8", "010", "a\n  b\nc\n"}
	if !slices.Equal(got, want) || s.Environment["UNSET"] != nil {
		t.Errorf("%s: got %q and %v, want %q", name, got, s.Environment["UNSET"], want)
	}
}

func TestLaxSyntax(t *testing.T) {
	checkLaxService(t, mustLoad(t, files{"compose.yaml": laxFile}, project.Options{}), "web")
}

func TestLaxSyntaxInReferencedFilesOfRepository(t *testing.T) {
	dir := t.TempDir()
	content := files{
		"compose.yaml":  "include: [included.yaml]\nservices: {derived: {extends: {file: base.yaml, service: web}}}",
		"included.yaml": laxFile,
		"base.yaml":     laxFile,
	}
	for name, text := range content {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	repository := &project.Repository{Name: "shop", Check: func(string) error { return nil }}
	p, err := project.Load(t.Context(), project.Options{Directory: dir, Repository: repository})
	if err != nil {
		t.Fatal(err)
	}
	checkLaxService(t, p, "web")
	checkLaxService(t, p, "derived")
	for name, text := range content {
		after, _ := os.ReadFile(filepath.Join(dir, name))
		if string(after) != text {
			t.Errorf("%s has changed:\n%s", name, after)
		}
	}
}

func TestLaxSyntaxInLocalReferencedFiles(t *testing.T) {
	scratch := t.TempDir()
	t.Setenv("TMPDIR", scratch)
	p := mustLoad(t, files{
		"compose.yaml":        "include: [a/included.yaml]\nservices: {derived: {extends: {file: ../common/base.yaml, service: web}}}",
		"a/included.yaml":     "version: '3'\ninclude: [lax.yaml]\nservices: {db: {image: 'db:$TAG', volumes: [./data:/data]}}",
		"a/.env":              "TAG=17",
		"a/lax.yaml":          laxFile,
		"../common/base.yaml": laxFile,
	}, project.Options{})
	checkLaxService(t, p, "web")
	checkLaxService(t, p, "derived")
	db := p.Services["db"]
	got := append([]string{db.Image, db.Volumes[0].Source}, p.Warnings...)
	want := []string{"db:17", filepath.Join(p.WorkingDir, "a/data"), "a/included.yaml: version has no effect; you can remove it"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if left, _ := filepath.Glob(filepath.Join(scratch, "muster-*")); len(left) > 0 {
		t.Errorf("the copies remain: %v", left)
	}
}

func TestMistakeInALaxFileNamesTheOriginal(t *testing.T) {
	_, err := load(t, files{
		"compose.yaml": "include: [lax.yaml]",
		"lax.yaml":     "services: {web: {image: web, command: [wget, -O, -], imgae: web}}",
	}, project.Options{})
	if err == nil || !strings.Contains(err.Error(), "imgae") || strings.Contains(err.Error(), "muster-compose-") {
		t.Errorf("got %v", err)
	}
}

func TestSyntaxThatOnlyOneParserAccepts(t *testing.T) {
	repository := &project.Repository{Name: "shop", Check: func(string) error { return nil }}
	for command, want := range map[string]string{
		"[curl, http://localhost/health?full=1]": "curl http://localhost/health?full=1",
		"[serve, :80]":                           "serve :80",
		"[&a.b serve, *a.b]":                     "serve serve",
		"[serve]#comment":                        "serve",
		`"serve"#comment`:                        "serve",
		"|#comment\n      serve":                 "serve",
	} {
		text := "services:\n  web:\n    image: web\n    command: " + command + "\n---\nx-second: document\n"
		for _, tree := range []files{
			{"compose.yaml": text},
			{"compose.yaml": "include: [other.yaml]", "other.yaml": text},
			{"compose.yaml": "services: {web: {extends: {file: other.yaml, service: web}}}", "other.yaml": text},
		} {
			for _, options := range []project.Options{{}, {Directory: ".", Repository: repository}} {
				p, err := load(t, tree, options)
				if err != nil {
					t.Errorf("%q: %v", tree, err)
				} else if got := strings.Join(p.Services["web"].Command, " "); got != want {
					t.Errorf("%q: got %q, want %q", tree, got, want)
				}
			}
		}
	}
}

func TestMistakeBesideNewerSyntaxHasItsLine(t *testing.T) {
	_, err := load(t, files{"compose.yaml": "services:\n  web:\n    command: [serve, :80]\n    imgae: web\n"}, project.Options{})
	if err == nil || !strings.HasPrefix(err.Error(), "compose.yaml:4:") {
		t.Errorf("got %v", err)
	}
}
