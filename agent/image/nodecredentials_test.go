package image_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
)

// credentialFiles returns a node's credentials, and a function that writes a file in kubelet/ or home/.
func credentialFiles(t *testing.T) (*image.NodeCredentials, func(name, text string)) {
	dir := t.TempDir()
	t.Setenv("HOME", filepath.Join(dir, "home"))
	return image.NewNodeCredentials(filepath.Join(dir, "kubelet"), slog.New(slog.DiscardHandler)), func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func login(password string) string {
	return fmt.Sprintf(`{"auths": {"reg.test": {"username": "u", "password": %q}}}`, password)
}

func TestFirstValidCredentialFileWins(t *testing.T) {
	credentials, write := credentialFiles(t)
	for _, step := range []struct{ file, text, want string }{
		{"kubelet/.dockercfg", `{"reg.test": {"username": "u", "password": "legacy"}}`, "legacy"},
		{"home/.docker/config.json", login("home"), "home"},
		{"kubelet/config.json", "\ufeff" + login("kubelet") + "\r\n", "kubelet"},
		{"kubelet/config.json", "{", "home"},
		{"kubelet/config.json", `{"auths": {"reg.test": {}}, "credsStore": "pass"}`, ""},
	} {
		write(step.file, step.text)
		got := ""
		if auth := credentials.ForMirror("reg.test/app"); auth != nil {
			got = auth.Password
		}
		if got != step.want {
			t.Errorf("after %s in %s: got %q, want %q", step.text, step.file, got, step.want)
		}
	}
}

func TestNodeCredentialsServeEveryPod(t *testing.T) {
	credentials, write := credentialFiles(t)
	const ref = "reg.test/app:1"
	n := &node{T: t, puller: image.NewPuller(t.Context(), private{fake.New(ref), "right"}, records(t, ""))}
	n.puller.Providers = &image.Providers{Files: credentials}
	expect := func(when, want string, policy corev1.PullPolicy, secrets ...*corev1.Secret) {
		t.Helper()
		if got := n.ask(ref, policy, secrets...); got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	write("kubelet/config.json", login("right"))
	expect("with a Secret", "", corev1.PullIfNotPresent, secret(t, "a", "s", "right"))
	expect("the Secret came first, so the image is private", image.ReasonNeverPull, corev1.PullNever)
	write("kubelet/config.json", login("wrong"))
	expect("with a wrong login", image.ReasonPull, corev1.PullIfNotPresent)
	write("kubelet/config.json", login("right"))
	expect("with a wrong Secret and a correct login", "", corev1.PullIfNotPresent, secret(t, "b", "s", "wrong"))
	expect("after a pull with the node's login", "", corev1.PullNever)
}

// public rejects every login.
type public struct{ *fake.Runtime }

func (p public) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error) {
	if auth != nil {
		return runtime.Image{}, runtime.ErrDenied
	}
	return p.Runtime.Pull(ctx, ref, nil)
}

func TestUnusableNodeCredentialsAreReported(t *testing.T) {
	credentials, write := credentialFiles(t)
	puller := image.NewPuller(t.Context(), public{fake.New("reg.test/app:1")}, records(t, ""))
	puller.Providers = &image.Providers{Files: credentials}
	for text, want := range map[string]string{
		login("expired"):           "reg.test rejected the node's registry credentials",
		"{\n\"auths\": hunter2\n}": "config.json:2: invalid JSON",
		`{"credsStore": "pass"}`:   "names a credential helper",
	} {
		write("kubelet/config.json", text)
		events := ""
		c := &corev1.Container{Image: "reg.test/app:1", ImagePullPolicy: corev1.PullAlways}
		_, err := puller.Ensure(t.Context(), "pod", c, nil, func(_, _, message string) { events += message + "\n" })
		if err != nil || !strings.Contains(events, want) {
			t.Errorf("%s: %v, with the events\n%s", text, err, events)
		}
	}
}

func TestUnrelatedConfigFileIsNotReported(t *testing.T) {
	credentials, _ := credentialFiles(t)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("config.json", []byte("[]"), 0o600); err != nil {
		t.Fatal(err)
	}
	puller := image.NewPuller(t.Context(), fake.New("reg.test/app:1"), records(t, ""))
	puller.Providers = &image.Providers{Files: credentials}
	c := &corev1.Container{Image: "reg.test/app:1", ImagePullPolicy: corev1.PullAlways}
	_, err := puller.Ensure(t.Context(), "pod", c, nil, func(kind, _, message string) {
		if kind == corev1.EventTypeWarning {
			t.Error(message)
		}
	})
	if err != nil {
		t.Error(err)
	}
}
