//go:build long

package git_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// shell runs a script in a Deployment's pod.
func (s *source) shell(deployment, script string) string {
	s.t.Helper()
	return s.kubectl("exec", "--quiet", "deployment/"+deployment, "--", "sh", "-ec", script)
}

// doco-cd#471
func TestDataInARelativeMountSurvivesCommits(t *testing.T) {
	s := sharedSource(t, "relative")
	project := composeFile("web", "environment: [VERSION]", "volumes: [./storage:/storage, ./config:/config]")
	s.repository.Commit("first", files{"compose.yaml": project, ".env": "VERSION=1", "config/app.ini": "initial,"})
	s.add()
	s.shell("web", "printf photo, >/storage/file; printf edited, >>/config/app.ini")
	expectSame := s.remember("pvc")
	expectData := func(version string) {
		t.Helper()
		expectSame()
		expectText(t, s.shell("web", "cat /storage/file /config/app.ini; echo $VERSION"), "photo,initial,edited,"+version)
	}

	s.kubectl("delete", "pods", "--selector", gitstatus.Label)
	s.deploy(files{".env": "VERSION=2"})
	expectData("2")

	s.repository.ForcePush("overwrite", files{"config/app.ini": "committed,", "storage/file": "committed,"})
	expectText(t, s.sync(), "are not copied: ./config/app.ini", "are not copied: ./storage/file")
	expectData("2")

	s.repository.Remove("config", "storage")
	s.deploy(files{".env": "VERSION=3"})
	expectData("3")

	s.deploy(files{"compose.yaml": composeFile("web")})
	if held := s.status().Targets["."].Held; len(held) != 2 {
		t.Errorf("held %v, want both PVCs", held)
	}
	s.deploy(files{"compose.yaml": project})
	expectData("3")
	s.expectHeld()
}

// portainer#10986
func TestCommitTouchesOnlyItsOwnTargets(t *testing.T) {
	s := sharedSource(t, "targets")
	s.repository.Commit("first", files{
		"stacks/site/compose.yaml":          composeFile("site", "volumes: [./html:/html:ro]", "env_file: ../../shared.env"),
		"stacks/site/html/index.html":       "1",
		"shared.env":                        "VERSION=first",
		"stacks/overlay/kustomization.yaml": "resources: [all.yaml]",
		"stacks/overlay/all.yaml":           configMap("edited", "1") + deployment("worker", "true"),
		"stacks/plain/all.yaml":             configMap("plain", "1"),
	})
	s.add("--path=stacks/*")
	expectSame := s.remember("pods,replicasets,secrets", deployed)
	s.kubectl("patch", "configmap/edited", "--patch", "data: {value: manual}")
	before := s.status().Targets

	s.kubectl("delete", "pods", "--selector", gitstatus.Label)
	s.deploy(files{"stacks/plain/all.yaml": configMap("plain", "2"), "stacks/site/README.md": "Unrelated."})
	s.expectField("configmap/plain", ".data.value", "2")
	expectSame()
	for path, target := range s.status().Targets {
		if changed := target.Commit != before[path].Commit; changed != (path == "stacks/plain") {
			t.Errorf("%s has changed: %t", path, changed)
		}
	}

	s.deploy(files{"shared.env": "VERSION=second"})
	expectText(t, s.shell("site", "echo $VERSION"), "second")
	s.expectField("configmap/edited", ".data.value", "manual")
}

// flux2#3316
func TestRenamingASourceDeletesNothing(t *testing.T) {
	s := sharedSource(t, "old-name")
	project := composeFile("database", "volumes: [data:/data]") + "volumes: {data: {}}"
	s.repository.Commit("first", files{
		"compose.yaml":         project,
		"deploy/all.yaml":      deployment("web", "true") + volumeClaim("uploads"),
		"deploy/obsolete.yaml": configMap("obsolete", "1"),
	})
	s.add("--path=.", "--path=deploy")
	expectSame := s.remember("deployments,pods,pvc", deployed)
	s.muster("git", "remove", s.name, "--yes")
	expectSame()

	s.name = "new-name"
	s.add("--path=.", "--path=deploy", "--namespace", s.namespace, "--wait=false")
	// A project in the top directory is named after its source, and takes over no other project unless a commit names it.
	s.syncFails("commit `name: old-name`")
	expectSame()
	s.repository.Remove("deploy/obsolete.yaml")
	s.deploy(files{"compose.yaml": "name: old-name\n" + project})
	s.expectAbsent("configmap/obsolete")
	expectSame()
}

// flux2#3949, in which the manifest was that of the tool's own namespace.
func TestRemovingANamespacesManifestKeepsTheNamespace(t *testing.T) {
	s := sharedSource(t, "namespaces")
	const namespace = "---\napiVersion: v1\nkind: Namespace\nmetadata:\n  name: "
	s.repository.Commit("first", files{
		"namespaces.yaml": namespace + s.namespace + "\n" + namespace + gitstatus.AdminNamespace + "\n" + namespace + "spare\n",
		"all.yaml":        configMap("settings", "1") + volumeClaim("data"),
	})
	s.add("--cluster-admin", "--namespace", s.namespace)
	expectUsed := s.remember("namespace/"+s.namespace, "namespace/"+gitstatus.AdminNamespace, "configmap/settings", "pvc/data")
	expectSpare := s.remember("namespace/spare")

	s.repository.Remove("namespaces.yaml")
	s.deploy(nil)
	expectUsed()
	expectSpare()

	// Even a confirmation deletes only the namespace that the source does not need.
	out, _ := s.git("prune", "--yes")
	expectText(t, out, "spare")
	s.kubectl("wait", "--for=delete", "namespace/spare")
	expectUsed()
}
