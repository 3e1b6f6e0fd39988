package projectworker_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/projecttask"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/projectworker"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

const canary = "value-of-the-server"

// newHost gives this process a home directory with files, a variable, and a docker program that must not run.
func newHost(t *testing.T) string {
	home := t.TempDir()
	must(0, projecttask.Unpack(home, &projectv1.ComposeInput{
		File:    "services: {a: {image: " + canary + "}}",
		EnvFile: "CANARY=" + canary,
		Files:   map[string]string{"docker": "#!/bin/sh\n: >" + home + "/ran"},
	}))
	t.Setenv("HOME", home)
	t.Setenv("PATH", home)
	t.Setenv("CANARY", canary)
	t.Cleanup(func() {
		if _, err := os.Stat(home + "/ran"); err == nil {
			t.Error("the server has run docker")
		}
	})
	return home
}

// unconfined runs a request in this process, because the checks must suffice on a host that offers no confinement.
func (u user) unconfined(home string, input *projectv1.ComposeInput, dryRun bool) (o outcome) {
	config := projecttask.Config{
		Access: must(kubeconfig.Load("")),
		Dir:    must(os.MkdirTemp(home, "project")),
		Send:   func(output *projectv1.TaskOutput) { o.text += output.String() },
	}
	must(0, projecttask.Unpack(config.Dir, input))
	request := &projectv1.DeployComposeRequest{Name: "a", Namespace: u.namespace, Input: input, DryRun: dryRun}
	o.err = projecttask.Run(u.Context(), config, &projectv1.Task{DeployCompose: request})
	o.text += fmt.Sprint(o.err)
	if strings.Contains(o.text, canary) {
		u.Errorf("%v has revealed a value: %s", input, o.text)
	}
	return o
}

func TestAPastedFileReadsNoFileOrURL(t *testing.T) {
	u := newAdmin(t)
	home := newHost(t)
	address := untouchedAddress(t)
	const plain = "services: {a: {image: a}}"
	for _, place := range []string{home, "..", "sub/../..", "~", "${PWD}/..", "https://" + address, "oci://" + address} {
		for _, route := range []string{
			"include: ['@/compose.yaml']",
			"include: [nested.yaml]",
			"include: [{path: plain.yaml, env_file: '@/.env'}]",
			"include: [{path: plain.yaml, project_directory: '@'}]",
			"services: {a: {extends: {file: '@/compose.yaml', service: a}}}",
			"services: {a: {image: a, env_file: '@/.env'}}",
			"services: {a: {image: a, label_file: '@/.env'}}",
			"services: {a: {image: a, secrets: [s]}}\nsecrets: {s: {file: '@/.env'}}",
			"services: {a: {image: a, configs: [c]}}\nconfigs: {c: {file: '@/.env'}}",
			"services: {a: {build: '@'}}",
		} {
			files := map[string]string{"plain.yaml": plain, "nested.yaml": "include: ['" + place + "/compose.yaml']"}
			input := &projectv1.ComposeInput{File: strings.ReplaceAll(route, "@", place), Files: files}
			if o := u.unconfined(home, input, true); o.err == nil {
				t.Errorf("%s is accepted: %s", input.File, o.text)
			}
		}
		for name, file := range map[string]string{"COMPOSE_FILE": "/compose.yaml", "COMPOSE_ENV_FILES": "/.env"} {
			if !strings.Contains(place, "$") {
				u.fails(u.unconfined(home, &projectv1.ComposeInput{File: plain, Variables: map[string]string{name: place + file}}, true), "")
			}
		}
	}
	for _, mount := range []string{"..:/a", "..:/a:ro", "../.env:/a:ro", "~:/a", "${PWD}/..:/a", "${HOME}/:/a"} {
		u.fails(u.unconfined(home, &projectv1.ComposeInput{File: "services: {a: {image: a, volumes: ['" + mount + "']}}"}, true), "outside the project")
	}
	for _, kind := range []string{"secrets", "configs"} {
		file := fmt.Sprintf("services: {a: {image: a, %s: [s]}}\n%[1]s: {s: {environment: CANARY}}", kind)
		u.fails(u.unconfined(home, &projectv1.ComposeInput{File: file}, true), "CANARY is not set")
	}
}

func TestADeploymentUsesNoEnvironmentDockerOrRegistry(t *testing.T) {
	u := newAdmin(t)
	home := newHost(t)
	input := &projectv1.ComposeInput{File: `services:
  a:
    image: ` + untouchedAddress(t) + `/a
    build: .
    pull_policy: always
    healthcheck: {test: [CMD, "true"]}
    command: [echo, "${CANARY}"]
    environment: [CANARY]
    volumes: [data:/data, "` + home + `/.env:/on-the-node:ro"]
volumes: {data: {}}`}
	u.ok(u.unconfined(home, input, true))
	u.ok(u.unconfined(home, input, false))
	for _, secret := range must(sdk.List[*corev1.Secret](t.Context(), u.api, sdk.ListOptions{Namespace: u.namespace})).Items {
		if strings.Contains(fmt.Sprintf("%s", secret.Data), canary) {
			t.Errorf("Secret %s has a value of the server", secret.Name)
		}
	}
}

// probeIfInvoked prints what a confined process can do. Its arguments are a mode, a file and an address.
func probeIfInvoked() {
	if len(os.Args) != 5 || os.Args[1] != "probe" {
		return
	}
	mode := os.Args[2]
	switch {
	case mode == "chroot" && syscall.Chroot("/") != nil:
		os.Exit(0)
	case mode == "landlock":
		err := projectworker.DropCapabilities()
		if errors.Is(err, syscall.ENOTSUP) || projectworker.LandlockABI() < 4 {
			os.Exit(0)
		}
	}
	must(0, projectworker.Confine(mode == "landlock"))
	_, insideErr := os.ReadDir(".")
	_, outsideErr := os.ReadFile(os.Args[3])
	_, dialErr := net.Dial("tcp", os.Args[4])
	fmt.Printf("inside=%v outside=%v connects=%v", insideErr == nil, outsideErr == nil, dialErr == nil)
	os.Exit(0)
}

func TestEachConfinementWorksAlone(t *testing.T) {
	t.Parallel()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	file := filepath.Join(t.TempDir(), "file")
	must(0, os.WriteFile(file, nil, 0o644))
	for mode, want := range map[string]string{
		"chroot":   "inside=true outside=false connects=true",
		"landlock": "inside=true outside=false connects=false",
	} {
		t.Run(mode, func(t *testing.T) {
			probe := exec.Command(must(os.Executable()), "probe", mode, file, listener.Addr().String())
			probe.Dir = t.TempDir()
			must(0, os.Chmod(probe.Dir, 0o755))
			got, err := probe.CombinedOutput()
			if err == nil && len(got) == 0 {
				t.Skip("this host or build lacks the mechanism")
			}
			if string(got) != want {
				t.Errorf("got %q (%v), want %q", got, err, want)
			}
		})
	}
}
