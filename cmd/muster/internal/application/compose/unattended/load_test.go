package unattended_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
)

type files = map[string]string

var errForbidden = errors.New("forbidden")

// load loads the directory app of a new checkout. Its Check rejects the paths outside it, and the files with FORBIDDEN.
func load(t *testing.T, tree files, variables map[string]string) (*unattended.Project, error) {
	t.Helper()
	root := t.TempDir()
	for name, content := range tree {
		path := filepath.Join(root, "app", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	check := func(path string) error {
		if !strings.HasPrefix(path+"/", root+"/") {
			return errForbidden
		}
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte("FORBIDDEN")) {
			return fmt.Errorf("%s is %w", path, errForbidden)
		}
		return nil
	}
	source := unattended.Source{Root: root, Dir: filepath.Join(root, "app"), Name: "shop", Variables: variables, Check: check}
	p, err := unattended.Load(t.Context(), source)
	if err != nil && strings.Contains(err.Error(), root) {
		t.Errorf("the error names the checkout: %v", err)
	}
	return p, err
}

func web(settings string) string { return "services: {web: {image: web, " + settings + "}}\n" }

func TestEveryFileIsChecked(t *testing.T) {
	const variables = "A=MARK"
	base := web("user: uMARK, extra_hosts: ['host:host-gateway']")
	large := strings.Repeat("x", 2<<20)
	extends := func(file string) string { return web("extends: {service: web, file: '" + file + "'}") }
	for name, tc := range map[string]struct {
		compose string
		others  files
	}{
		"main file":         {base, nil},
		"override":          {web(""), files{"compose.override.yaml": base}},
		".env":              {web("user: $A"), files{".env": variables}},
		"COMPOSE_FILE":      {"", files{".env": "COMPOSE_FILE=a/b.yaml", "a/b.yaml": base}},
		"env_file":          {web("env_file: a"), files{"a": variables}},
		"label_file":        {web("label_file: [a]"), files{"a": variables}},
		"hook":              {web("pre_start: [{command: [a], env_file: a}]"), files{"a": variables}},
		"job":               {"jobs: {j: {image: j, env_file: a, triggers: {schedule: [{cron: '* * * * *'}]}}}", files{"a": variables}},
		"include":           {"include: [../b/c.yaml]", files{"../b/c.yaml": base}},
		"include by name":   {"name: x\ninclude: [$COMPOSE_PROJECT_NAME.yaml]", files{"x.yaml": base}},
		"included .env":     {"include: [a/c.yaml]", files{"a/c.yaml": web("user: $A"), "a/.env": variables}},
		"included env_file": {"include: [{path: a/c.yaml, env_file: e}]", files{"a/c.yaml": web("user: $A"), "e": variables}},
		"nested include":    {"include: [a/c.yaml]", files{"a/c.yaml": "include: [$F]", "a/.env": "F=d", "a/d": base}},
		"nested env_file":   {"include: [a/c]", files{"a/c": "include: [{path: d, env_file: e}]", "a/d": web("user: $A"), "a/e": variables}},
		"nested directory":  {"include: [a/c]", files{"a/c": "include: [{path: d, project_directory: b}]", "a/d": extends("e"), "a/b/e": base}},
		"project_directory": {"include: [{path: c, project_directory: a}]", files{"c": extends("d"), "a/d": base}},
		"nested extends":    {extends("a/b"), files{"a/b": extends("c"), "a/c": base}},
		"earlier document":  {extends("a") + "---\n" + extends("b"), files{"a": base, "b": web("")}},
		"secret":            {web("secrets: [s]") + "secrets: {s: {file: a}}", files{"a": "MARK"}},
		"config":            {web("configs: [s]") + "configs: {s: {file: a}}", files{"a": "MARK"}},
		"file":              {web("volumes: [$PWD/a:/a]"), files{"a": "MARK"}},
		"directory":         {web("volumes: [./a:/a:ro]"), files{"a/b/c": "MARK"}},
		"large directory":   {web("volumes: [./a:/a:ro]"), files{"a/a": large, "a/b": "MARK"}},
		"writable":          {web("volumes: [./a:/a]"), files{"a/b": large + "MARK"}},
	} {
		t.Run(name, func(t *testing.T) {
			with := func(mark string) (string, error) {
				tree := files{"compose.yaml": tc.compose}
				maps.Copy(tree, tc.others)
				for name, content := range tree {
					tree[name] = strings.ReplaceAll(content, "MARK", mark)
				}
				p, err := load(t, tree, nil)
				return cmp.Or(p, &unattended.Project{}).Digest, err
			}
			first, err := with("1")
			again, _ := with("1")
			changed, _ := with("2")
			if err != nil || first != again || first == changed {
				t.Errorf("digests %s, %s and after a change %s; error %v", first, again, changed, err)
			}
			if _, err := with("FORBIDDEN"); err == nil || !strings.Contains(err.Error(), "is forbidden") {
				t.Errorf("error %v, want that of the check", err)
			}
		})
	}
}

func TestErrorsNameTheAlternative(t *testing.T) {
	t.Setenv("FROM_PROCESS", "1")
	t.Setenv("COMPOSE_ENV_FILES", "missing")
	for text, want := range map[string]string{
		web("user: '${FROM_PROCESS:?}'"):                   "muster git add --env-file",
		web("env_file: .env"):                              "muster git add --env-file",
		web("volumes: [$HOME/a:/a]"):                       "named volume",
		web("build: ."):                                    "push the image in CI",
		web("volumes: [~/a:/a]"):                           "named volume",
		web("volumes: [../../a:/a]"):                       "forbidden",
		web("profiles: [a]"):                               "nothing is deployed or deleted",
		web("pull_policy: refresh, pull_refresh_after: x"): "such as 12h",
		"services: {}":                                     "nothing is deployed or deleted",
		"include: [home.yaml]":                             "named volume",
		"include: [{path: [plain.yaml, compose.yaml]}]":    "cycle",
		"include: ['oci://registry.invalid/a']":            "commit a copy",
	} {
		tree := files{
			"compose.yaml": text,
			"plain.yaml":   "{}",
			"home.yaml":    web("volumes: [~/a:/a]"),
		}
		if _, err := load(t, tree, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

func TestLaterEnvFileOverridesTheVariables(t *testing.T) {
	tree := files{"compose.yaml": web("env_file: [.env, prod]"), "prod": "PASSWORD=later"}
	p, err := load(t, tree, map[string]string{"PASSWORD": "earlier"})
	if err != nil || !slices.Contains(p.Secrets, "later") {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestVariablesStandForDotEnv(t *testing.T) {
	digests := map[string]bool{}
	for _, settings := range []string{"env_file: .env", "environment: [PASSWORD]"} {
		p, err := load(t, files{"compose.yaml": web("pull_policy: daily, " + settings)}, map[string]string{"PASSWORD": "hunter2"})
		if err != nil {
			t.Fatal(err)
		}
		digests[p.Digest] = true
		if p.Name != "shop" || p.Interval != 24*time.Hour || !slices.Equal(p.Secrets, []string{"hunter2"}) || len(digests) != 1 {
			t.Errorf("%s: got %s, %v, %q, %v", settings, p.Name, p.Interval, p.Secrets, digests)
		}
	}
}

// If the digest differed, a rollback to v0.5.0 would deploy the project, and run its task again.
func TestDigestEqualsThatOfVersion5(t *testing.T) {
	const compose = `name: stack
volumes: {data: {}}
services:
  web: {image: web, restart: always, ports: ["8080:80"], environment: {PASSWORD: "${PASSWORD}"}}
  db: {image: db, restart: always, volumes: ["data:/data"]}
  migrate: {image: db, restart: "no", volumes: ["data:/data"]}
`
	p, err := load(t, files{"compose.yaml": compose}, map[string]string{"PASSWORD": "x"})
	if err != nil {
		t.Fatal(err)
	}
	const want = "13d2b42291ec8882e349f4dd7007870170b994ac30bc262c0f37c51e608df527"
	if p.Digest != want {
		t.Errorf("got the digest %s, want %s", p.Digest, want)
	}
}
