package translate_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

// files are in the directory of every project.
var files = map[string]string{
	".env": "DB_PASSWORD=hunter2\n", "nginx.conf": "resolver 127.0.0.11;", "html/index.html": "hello", "html/css/a.css": "",
	"app.db": "", "large/file": strings.Repeat("x", 1<<20+1),
}

// enterProject creates the directory of the project shop.
func enterProject(t *testing.T) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644),
			os.Chmod(name, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
}

// result has the objects of a plan as JSON by KIND/NAME, and its other parts by their names.
type result map[string]string

func run(t *testing.T, compose string, options translate.Options) result {
	t.Helper()
	p, err := project.Load(t.Context(), project.Options{Files: []string{"-"}, Stdin: strings.NewReader(compose)})
	if err != nil {
		t.Fatalf("%s\n%v", compose, err)
	}
	plan, err := translate.Translate(p, options)
	if err != nil {
		return result{"error": err.Error()}
	}
	r := result{"warnings": strings.Join(plan.Warnings, "\n"), "volumes": fmt.Sprintf("%+v", plan.Volumes)}
	objects := plan.Objects
	for i, s := range plan.Services {
		r["services"] += fmt.Sprintf("%s%v%v ", s.Name, s.DependsOn, s.URLs)
		if i == 0 || plan.Services[i-1].Workload != s.Workload {
			objects = append(objects, s.Workload)
		}
	}
	for _, object := range objects {
		key := object.GetKind() + "/" + object.GetName()
		text, err := json.Marshal(object)
		if err != nil || r[key] != "" {
			t.Fatalf("%s is a duplicate, or %v", key, err)
		}
		r[key] = strings.ReplaceAll(strings.ReplaceAll(string(text), `\"`, ""), `"`, "")
	}
	return r
}

// expect checks lines of the form "PREFIX TEXT" and "PREFIX !TEXT" against the parts whose name has the prefix.
func (r result) expect(t *testing.T, compose, lines string) {
	t.Helper()
	if r["error"] != "" && !strings.Contains(lines, "error ") {
		t.Errorf("%s\n%s", compose, r["error"])
		return
	}
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		prefix, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		want, negated := strings.CutPrefix(want, "!")
		var got string
		for name, text := range r {
			if strings.HasPrefix(name, prefix) {
				got += text + "\n"
			}
		}
		if strings.Contains(got, want) == negated {
			t.Errorf("%s\nwant %s\ngot %.3000s", compose, strings.TrimSpace(line), got)
		}
	}
}

// checkWeb checks the translation of each setting of the service web.
func checkWeb(t *testing.T, cases map[string]string) {
	t.Helper()
	enterProject(t)
	for settings, want := range cases {
		compose := "volumes: {data: {}}\nservices: {web: {image: app, " + settings + "}}"
		run(t, compose, translate.Options{}).expect(t, compose, want)
	}
}
