//go:build long

package git_test

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/poll"
)

// marker is in files and a variable that the runner's process can read, but a commit must not.
const marker = "marker-4f7c1e"

// upToMarker leads to the marker's directory from any target.
const upToMarker = "../../../../../../../../../../marker"

// mountMarker gives the runner a valid file for each use, so that only the confinement can cause a failure.
func mountMarker(s *source) {
	s.kubectl("create", "configmap", "marker",
		"--from-literal=values.env=VALUE="+marker,
		"--from-literal=object.yaml="+configMap("outside", marker),
		"--from-literal=kustomization.yaml=configMapGenerator: [{name: outside, literals: [value="+marker+"]}]",
		"--from-literal=compose.yaml="+composeFile("outside", "hostname: "+marker))
	runner := "deployment/" + gitstatus.Name(s.name)
	s.kubectl("patch", runner, "--patch", `spec: {template: {spec: {
  volumes: [{name: marker, configMap: {name: marker}}],
  containers: [{name: runner, env: [{name: MARKER, value: `+marker+`}], volumeMounts: [{name: marker, mountPath: /marker}]}]}}}`)
	s.kubectl("rollout", "status", runner)
	poll.True(s.t, "the previous runner has terminated", func() bool {
		return len(strings.Fields(s.kubectl("get", "pods", "-o", "name"))) == 1
	})
	// This proves that the runner's user can read the files.
	expectText(s.t, s.kubectl("exec", runner, "--", "/muster", "compose", "convert", "-f", "/marker/compose.yaml"), marker)
}

// routesOutside returns a file for each key that reads a path. DIR stands for the marker's directory.
func routesOutside() files {
	routes := files{
		"component/kustomization.yaml": "components: [DIR]",

		"env-file/compose.yaml":     composeFile("web", "env_file: DIR/values.env"),
		"optional/compose.yaml":     composeFile("web", "env_file: [{path: DIR/values.env, required: false}]"),
		"label-file/compose.yaml":   composeFile("web", "label_file: DIR/values.env"),
		"extends/compose.yaml":      composeFile("web", "extends: {file: DIR/compose.yaml, service: outside}"),
		"secret/compose.yaml":       composeFile("web", "secrets: [s]") + "secrets: {s: {file: DIR/values.env}}",
		"config/compose.yaml":       composeFile("web", "configs: [c]") + "configs: {c: {file: DIR/values.env}}",
		"include/compose.yaml":      "include: [DIR/compose.yaml]",
		"include-env/compose.yaml":  "include: [{path: ../../part.yaml, env_file: DIR/values.env}]",
		"include-dir/compose.yaml":  "include: [{path: ../../part.yaml, project_directory: DIR}]",
		"bind-file/compose.yaml":    composeFile("web", "volumes: [DIR/values.env:/file:ro]"),
		"bind-dir/compose.yaml":     composeFile("web", "volumes: [DIR:/files:ro]"),
		"bind-written/compose.yaml": composeFile("web", "volumes: [DIR:/files]"),
	}
	for i, key := range []string{
		"resources: [DIR]", "resources: [DIR/object.yaml]", "bases: [DIR]", "crds: [DIR/object.yaml]",
		"configMapGenerator: [{name: c, files: [DIR/values.env]}]", "secretGenerator: [{name: s, envs: [DIR/values.env]}]",
		"patches: [{path: DIR/object.yaml}]", "patchesStrategicMerge: [DIR/object.yaml]", "replacements: [{path: DIR/object.yaml}]",
		"patchesJson6902: [{path: DIR/object.yaml, target: {name: c}}]", "configurations: [DIR/object.yaml]",
		"openapi: {path: DIR/object.yaml}", "transformers: [DIR/object.yaml]", "validators: [DIR/object.yaml]",
		`generators: ["apiVersion: builtin\nkind: ConfigMapGenerator\nmetadata: {name: c}\nfiles: [DIR/values.env]"]`,
	} {
		routes[fmt.Sprintf("kustomize-%d/kustomization.yaml", i)] = key
	}
	return routes
}

// writeRoutesOutside prepares targets that refer to the marker, and returns the text of each one's failure.
func writeRoutesOutside(s *source) map[string]string {
	const outside = "outside the repository"
	expected := map[string]string{}
	for form, directory := range map[string]string{"absolute": "/marker", "relative": upToMarker, "symlink": "./link"} {
		for name, content := range routesOutside() {
			if form == "absolute" && strings.HasPrefix(name, "bind-") {
				continue // That is a path on a node, which Pod Security restricts.
			}
			name = "apps/" + form + "-" + name
			s.repository.Write(files{name: strings.ReplaceAll(content, "DIR", directory)})
			if form == "symlink" {
				s.repository.Symlink(path.Dir(name)+"/link", upToMarker)
			}
			expected[path.Dir(name)] = outside
		}
	}
	s.repository.Write(files{
		"part.yaml":                composeFile("web", "hostname: ${VALUE:-none}"),
		"apps/dotenv/compose.yaml": composeFile("web", "environment: [VALUE]"),
		"apps/nested/compose.yaml": composeFile("web", "volumes: [./files:/files:ro]"),
		"apps/merged/compose.yaml": composeFile("web"),
		"apps/chosen/compose.yaml": composeFile("web"),
		"apps/chosen/.env":         "COMPOSE_FILE=/marker/compose.yaml",
	})
	expected["apps/absolute-component"] = "cannot be absolute"
	expected["apps/chosen"] = outside
	for name, target := range map[string]string{
		"dotenv/.env": "values.env", "nested/files/deep/file": "values.env", "merged/compose.override.yaml": "compose.yaml",
		"manifest/all.yaml": "object.yaml", "project/compose.yaml": "compose.yaml", "overlay/kustomization.yaml": "kustomization.yaml",
	} {
		s.repository.Symlink("apps/"+name, "/marker/"+target)
		directory, _, _ := strings.Cut(name, "/")
		expected["apps/"+directory] = outside
	}
	s.repository.Symlink("apps/target", "/marker")
	expected["apps/target"] = outside
	return expected
}

func TestCommitCannotReadOutsideTheRepository(t *testing.T) {
	s := sharedSource(t, "outside")
	s.repository.Commit("first", files{"apps/good/all.yaml": configMap("good", "1")})
	s.add("--path=apps/*")
	mountMarker(s)
	expectSame := s.remember("configmaps,secrets,deployments,pvc", deployed)

	expected := writeRoutesOutside(s)
	address := s.server.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("rendering has requested %s", r.URL)
	}))
	for name, content := range (files{
		"apps/url-resource/kustomization.yaml": "resources: ['URL/all.yaml']",
		"apps/url-base/kustomization.yaml":     "resources: ['URL/team/shop.git//base']",
		"apps/url-patch/kustomization.yaml":    "patches: [{path: 'URL/patch.yaml'}]",
		"apps/url-file/kustomization.yaml":     "configMapGenerator: [{name: c, files: ['key=URL/file']}]",
		"apps/url-include/compose.yaml":        "include: ['URL/shop.git']",
	}) {
		s.repository.Write(files{name: strings.ReplaceAll(content, "URL", address)})
		expected[path.Dir(name)] = "remote files"
	}
	s.repository.Write(files{"apps/variable/compose.yaml": composeFile("web", "hostname: ${MARKER:?is not set}")})
	expected["apps/variable"] = "is not set"
	s.repository.Commit("refer to the marker", nil)
	s.syncFails()
	s.expectFailures(expected)
	expectSame()
	s.muster("git", "status", s.name, "-o", "json")
	logs := s.kubectl("logs", "deployment/"+gitstatus.Name(s.name))
	if strings.Contains(s.printed.String()+logs, marker) {
		t.Errorf("a message quotes the marker:\n%s\n%s", s.printed.String(), logs)
	}
}
