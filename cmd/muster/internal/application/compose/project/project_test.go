package project_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

type files = map[string]string

// load writes a project into the directory shop, and loads it from there.
func load(t *testing.T, content files, options project.Options) (*project.Project, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	for name, text := range content {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	return project.Load(t.Context(), options)
}

func mustLoad(t *testing.T, content files, options project.Options) *project.Project {
	t.Helper()
	p, err := load(t, content, options)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestDiscovery(t *testing.T) {
	t.Setenv("FROM_SHELL", "shell")
	p := mustLoad(t, files{
		".env":                 "FROM_SHELL=file\nTAG=1\nCOMPOSE_PROFILES=a, b\n",
		"raw.env":              "RAW='$x' # y\r\n",
		"compose.override.yml": "services: {web: {command: '${FROM_SHELL} ${UNSET}'}}",
		"compose.yaml": `version: "3"
services:
  web: {image: "web:$TAG", env_file: [{path: raw.env, format: raw}]}
  b: {image: b, profiles: [b]}
  c: {image: c, profiles: [c]}
  d: {image: d, profiles: [d]}`,
	}, project.Options{Services: []string{"c"}})
	web := p.Services["web"]
	got := []string{p.Name, web.Image, web.Command[0], *web.Environment["RAW"], strings.Join(p.ServiceNames(), ",")}
	if want := []string{"shop", "web:1", "shell", "'$x' # y", "b,c,web"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	want := []string{"compose.yaml: version has no effect; you can remove it",
		"the variable UNSET is not set, so its value is empty; set it in .env"}
	if !slices.Equal(p.Warnings, want) {
		t.Errorf("got %q, want %q", p.Warnings, want)
	}
}

func TestStdinAndMissingFile(t *testing.T) {
	if _, err := load(t, files{"README": ""}, project.Options{}); !errors.Is(err, project.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	stdin := strings.NewReader("name: piped\nservices: {web: {image: web}}")
	if p := mustLoad(t, files{"README": ""}, project.Options{Files: []string{"-"}, Stdin: stdin}); p.Name != "piped" {
		t.Errorf("got %s", p.Name)
	}
}

func TestEncodings(t *testing.T) {
	for name, encode := range map[string]func(string) string{
		"BOM":  func(s string) string { return "\ufeff" + s },
		"CRLF": func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":   func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"UTF-16": func(s string) string {
			encoded, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s)
			return encoded
		},
	} {
		p := mustLoad(t, files{
			".env": encode("A=é\nB=2\n"), "web.env": encode("C=3\nD=4\n"),
			"compose.yaml": encode("services:\n  web:\n    image: web\n    env_file: web.env\n    environment: [A, B]\n"),
		}, project.Options{})
		if got := p.Services["web"].Environment.ToMapping(); !maps.Equal(got, files{"A": "é", "B": "2", "C": "3", "D": "4"}) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestLocalPaths(t *testing.T) {
	p := mustLoad(t, files{
		"sub/compose.yaml": "services: {db: {image: db, volumes: ['./data:/data', '/srv/db:/srv']}}",
		"compose.yaml": `include: [sub/compose.yaml]
services: {web: {image: web, volumes: ['.:/a', '../up:/b', '${PWD}/c:/c', '~/d:/d', '/srv/web:/e']}}`,
	}, project.Options{})
	if got, want := slices.Sorted(maps.Values(p.Local)), []string{".", "../up", "./c", "./sub/data", "~/d"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPositions(t *testing.T) {
	p := mustLoad(t, files{
		"base.yaml":             "services:\n  base:\n    image: base\n    cpuset: '1'\n",
		"sub/compose.yaml":      "services:\n  db:\n    image: db\n",
		"compose.override.yaml": "services:\n  web:\n    ports:\n      - 22:2222\n",
		"compose.yaml": `include: [sub/compose.yaml]
x-common: &common
  tty: true
services:
  web:
    <<: *common
    extends: {file: base.yaml, service: base}
    ports:
      - 8022:8000
      - ${PORT:-81}:80
`,
	}, project.Options{})
	for path, want := range map[string]string{
		"web tty": "compose.yaml:3", "web cpuset": "base.yaml:4", "web ports 22": "compose.override.yaml:4",
		"web ports 81": "compose.yaml:10", "db image": "sub/compose.yaml:3",
	} {
		if got := p.Describe(project.Path{"services"}.At(strings.Fields(path)...), "x"); !strings.HasPrefix(got, want+": service ") {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestMistakes(t *testing.T) {
	const web = "services:\n  web:\n    image: web\n"
	for _, tc := range []struct{ compose, env, want string }{
		{web + "    prots: [80]\n  db:\n    image: db\n    ports: 80\n", "",
			"compose.yaml:7: service db: services.db.ports must be|compose.yaml:4: service web: unknown key 'prots'"},
		{web + "    volumes: [data:/a]\n    networks: [b]\n    depends_on: [c]\n    env_file: d.env\n", "",
			":5: service web: b is not declared|:4: service web: data is not declared|" +
				":6: service web: it depends on c|:7: service web: d.env does not"},
		{web + "    environment:\n      - A=1\n      - B=${B:?}\n    user: ${C:?}\n", "",
			":6: service web: |set B in .env|:7: service web: "},
		{web + "    ports:\n      - 80:http\n", "", "compose.yaml:5: "},
		{web + "    mem_limit: much\n", "", "compose.yaml:4: service web: "},
		{web + "\tuser: a\n", "", "indented with a tab"},
		{web + "    image: other\n", "", "compose.yaml:4: invalid YAML: |already defined"},
		{web + "    <<: [a]\n", "", "compose.yaml:4: invalid YAML: map merge"},
		{web + "    user: ${ hunter2}\n", "", "compose.yaml:4: service web: |write $$"},
		{web + "    ulimits: {nofile: {soft: [], hard: 1}}\n", "", "compose.yaml:4: service web: "},
		{"web:\n  image: web\n", "", "under the key services"},
		{"", "", "compose.yaml: empty"},
		{web, "A=1\nB='hunter2\n", "unterminated quoted value"},
		{web, "A=1\n“B”=hunter2\n", ".env:2: |typographic quote"},
	} {
		_, err := load(t, files{"compose.yaml": tc.compose, ".env": tc.env}, project.Options{})
		for want := range strings.SplitSeq(tc.want, "|") {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s%s\ngot %v\nwant %s", tc.compose, tc.env, err, want)
			}
		}
	}
}

func TestReadTreeEndsInCycle(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Symlink(".", dir+"/a"), os.Symlink(".", dir+"/b")); err != nil {
		t.Fatal(err)
	}
	if _, err := new(project.Project).ReadTree(dir); err == nil {
		t.Error("no error")
	}
}

// Without a limit, the search for the mistake's line would follow each of these cycles exponentially often.
func TestBranchingCyclesAreReported(t *testing.T) {
	extends := func(file string) string {
		return "---\nservices: {web: {image: web, prots: [], extends: {service: web" + file + "}}}\n"
	}
	for _, compose := range []string{
		strings.Repeat(extends(""), 20),
		extends(", file: a/compose.yaml") + extends(", file: b/compose.yaml"),
		"include: [a/compose.yaml, b/compose.yaml]",
	} {
		dir := t.TempDir()
		err := errors.Join(os.Symlink(".", dir+"/a"), os.Symlink(".", dir+"/b"), os.WriteFile(dir+"/compose.yaml", []byte(compose), 0o644))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := project.Load(t.Context(), project.Options{Files: []string{dir + "/compose.yaml"}}); err == nil {
			t.Errorf("no error for %s", compose)
		}
	}
}
