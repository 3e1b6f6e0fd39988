//go:build e2e

package git_test

import (
	"fmt"
	"testing"
)

// argo-cd#23645
func TestEmptyDirectoryDeletesNothing(t *testing.T) {
	s := sharedSource(t, "empty")
	s.repository.Commit("first", files{"deploy/all.yaml": configMap("settings", "1") + volumeClaim("data")})
	s.add("--path=deploy")
	expectSame := s.remember("configmap/settings", "pvc/data")
	for _, remaining := range []files{
		{"deploy/.gitkeep": ""},
		{"deploy/all.yaml": "# Commented out.\n---\n"},
		{"deploy/all.yaml": "{apiVersion: v1, kind: List, items: []}"},
		{"deploy/all.yaml": "kind: [", "deploy/other.yaml": configMap("other", "1")},
		{"deploy/kustomization.yaml": "resources: []"},
		{"deploy/compose.yaml": "services: {}"},
		{},
	} {
		s.repository.Remove("deploy")
		commit := s.repository.Commit(fmt.Sprint(remaining), remaining)
		s.syncFails()
		if read := s.status().Commit.ID; read != commit {
			t.Fatalf("the runner has read %s, want %s", read, commit)
		}
		expectSame()
	}
	s.deploy(files{"deploy/all.yaml": configMap("settings", "2")})
	expectSame()
	s.expectHeld("PersistentVolumeClaim/data")
	s.mustGit("prune", "--yes")
	s.kubectl("wait", "--for=delete", "pvc/data")
}

// kustomize-controller#338
func TestMovedObjectKeepsItsUID(t *testing.T) {
	s := sharedSource(t, "moved")
	moving := configMap("moving", "1") + volumeClaim("data")
	s.repository.Commit("first", files{"a/a.yaml": configMap("a", "1"), "b/b.yaml": configMap("b", "1"), "a/moving.yaml": moving})
	s.add("--path=*")
	expectSame := s.remember("configmap/moving", "pvc/data")

	s.repository.Git("mv", "a/moving.yaml", "b")
	s.deploy(nil)
	expectSame()

	// The destination first fails to render, and then fails to apply.
	s.repository.Git("mv", "b/moving.yaml", "a")
	for _, broken := range []string{"kind: [", configMap("Invalid_Name", "1")} {
		s.repository.Commit("move back", files{"a/a.yaml": broken})
		s.syncFails()
		expectSame()
	}
	s.deploy(files{"a/a.yaml": configMap("a", "1")})
	s.repository.Git("mv", "a", "c")
	s.deploy(nil)
	expectSame()
	s.expectHeld()

	s.deploy(files{"c/moving.yaml": volumeClaim("data")})
	s.expectAbsent("configmap/moving")
}
