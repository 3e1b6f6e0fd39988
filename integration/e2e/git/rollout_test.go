//go:build long

package git_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/poll"
)

// flux2#3378
func TestRollbackFindsItsHashedConfigMap(t *testing.T) {
	s := sharedSource(t, "hashed")
	s.repository.Commit("first", files{
		"kustomization.yaml": "resources: [web.yaml]\nconfigMapGenerator: [{name: settings, envs: [settings.env]}]",
		"web.yaml":           deployment("web", "test $MODE != broken", "envFrom: [{configMapRef: {name: settings}}]"),
		"settings.env":       "MODE=first",
	})
	s.add()
	expectMode := func(mode string) {
		t.Helper()
		s.kubectl("delete", "pods", deployed)
		poll.True(t, "a new pod has the mode "+mode, func() bool {
			out, _ := s.tryKubectl("exec", "deployment/web", "--", "sh", "-c", "echo $MODE")
			return strings.TrimSpace(out) == mode
		})
	}
	s.deploy(files{"settings.env": "MODE=second"})
	s.repository.Commit("break", files{"settings.env": "MODE=broken"})
	s.syncFails("rolled back")
	expectMode("second")

	generation := s.field("deployment/web", ".metadata.generation")
	s.kubectl("delete", "pods", "--selector", gitstatus.Label)
	s.repository.Commit("unrelated", files{"README.md": "shop"})
	s.syncFails("rolled back")
	s.expectField("deployment/web", ".metadata.generation", generation)

	s.kubectl("rollout", "undo", "deployment/web", "--to-revision=1")
	s.kubectl("rollout", "status", "deployment/web")
	expectMode("first")
}

// flux2#1842
func TestCommitKeepsAutoscaledReplicas(t *testing.T) {
	s := sharedSource(t, "autoscaled")
	version := func(text string) files {
		return files{"plain/web.yaml": deployment("web", "echo "+text), "project/compose.yaml": composeFile("worker", "environment: [VERSION="+text+"]")}
	}
	s.repository.Commit("first", version("1"))
	s.add("--path=*")
	workloads := []string{"deployment/web", "deployment/worker"}
	for _, workload := range workloads {
		// Without CPU requests the autoscaler has no metric, so it cannot hide a reset by scaling up again.
		s.kubectl("autoscale", workload, "--min=1", "--max=5")
		s.kubectl("scale", workload, "--replicas=2")
	}
	s.deploy(version("2"))
	for _, workload := range workloads {
		s.expectField(workload, ".spec.replicas", "2")
		s.expectField(workload, `.metadata.annotations.deployment\.kubernetes\.io/revision`, "2")
	}
	s.deploy(files{"plain/web.yaml": strings.Replace(deployment("web", "echo 2"), "replicas: 1", "", 1)})
	s.expectField("deployment/web", ".spec.replicas", "2")
}

// flux2#5584
func TestFixDoesNotWaitForTheBrokenCommit(t *testing.T) {
	s := sharedSource(t, "interrupted")
	// Both broken workloads may stay unready for much longer than the test waits.
	version := func(check string) files {
		web := deployment("web", "true", "readinessProbe: {exec: {command: [sh, -c, '"+check+"']}, periodSeconds: 2}")
		const patient = "{name: web, annotations: {muster.io/rollout: rolling, muster.io/rollout-observe: 1s, muster.io/rollout-ready-timeout: 9m}}"
		return files{
			"plain/web.yaml":       strings.Replace(web, "{name: web}", patient, 1),
			"project/compose.yaml": composeFile("worker", "healthcheck: {test: '"+check+"', start_period: 1h, start_interval: 2s}"),
		}
	}
	s.repository.Commit("first", version("true"))
	s.add("--path=*", "--interval=1s")
	s.repository.Commit("break", version("false"))
	s.kubectl("wait", `--for=jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}=2`, "deployment/web", "deployment/worker")

	fix := s.repository.Commit("fix", version("echo fixed"))
	poll.NoError(t, func() error {
		for path, target := range s.status().Targets {
			if target.Commit != fix || target.State != gitstatus.Deployed {
				return fmt.Errorf("%s: %+v", path, target)
			}
		}
		return nil
	})
}

// watchtower#90
func TestBrokenImageIsRolledBackAndNotRetried(t *testing.T) {
	s := sharedSource(t, "followed")
	const image = "muster.example/followed:stable"
	push := func(version, script string) {
		archive := filepath.Join(t.TempDir(), "image.tar")
		harness.MustRun(t, harness.Muster(), "image", "pack", "--base", filepath.Join(harness.Root(), "build/images/busybox.tar"),
			"--image", image, "--env=VERSION="+version, "--entrypoint=sh", "--entrypoint=-c", "--entrypoint="+script, "--output", archive)
		s.muster("image", "load", archive)
	}
	const imageField = ".spec.template.spec.containers[0].image"
	push("first", "exec sleep 100000")
	s.repository.Commit("first", files{"compose.yaml": "services: {web: {image: '" + image + "', pull_policy: every_5s, restart: always, stop_grace_period: 0s}}"})
	s.add()
	pinned := s.field("deployment/web", imageField)
	expectText(t, pinned, "@sha256:")

	push("broken", "exit 1")
	poll.True(t, "the image is reported", func() bool { return s.status().Targets["."].Failure != nil })
	s.expectField("deployment/web", imageField, pinned)
	generation := s.field("deployment/web", ".metadata.generation")

	// A new runner checks the tag again.
	s.kubectl("delete", "pods", "--selector", gitstatus.Label)
	s.syncFails("rolled back")
	s.expectField("deployment/web", ".metadata.generation", generation)
	expectText(t, s.shell("web", "echo $VERSION"), "first")

	push("fixed", "exec sleep 100000")
	poll.True(t, "the failure is resolved", func() bool { return s.status().Targets["."].Failure == nil })
	expectText(t, s.shell("web", "echo $VERSION"), "fixed")
}
