package image_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
)

func records(t *testing.T, dir string) *image.Records {
	t.Helper()
	r, err := image.OpenRecords(dir)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// private is a node whose registry wants a password.
type private struct {
	*fake.Runtime
	password string
}

func (p private) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error) {
	if auth == nil || auth.Password != p.password {
		return runtime.Image{}, errors.New("401 Unauthorized")
	}
	return p.Runtime.Pull(ctx, ref, auth)
}

// secret has a password for reg.test.
func secret(t *testing.T, namespace, name, password string) *corev1.Secret {
	t.Helper()
	config, err := json.Marshal(map[string]any{"auths": map[string]any{"reg.test": map[string]string{"username": "u", "password": password}}})
	if err != nil {
		t.Fatal(err)
	}
	return &corev1.Secret{
		Namespace: namespace, Name: name, UID: types.UID(namespace + name),
		Type: corev1.SecretTypeDockerConfigJson, Data: map[string][]byte{corev1.DockerConfigJsonKey: config},
	}
}

// node is one on which pods ask for images.
type node struct {
	*testing.T
	puller *image.Puller
	pods   int
}

// ask returns the reason for which a new pod with these secrets waits; "" if it has
// the image.
func (n *node) ask(ref string, policy corev1.PullPolicy, secrets ...*corev1.Secret) string {
	n.Helper()
	keyring := image.Keyring{}
	for _, s := range secrets {
		if err := keyring.Add(s); err != nil {
			n.Fatal(err)
		}
	}
	n.pods++
	_, err := n.puller.Ensure(n.Context(), fmt.Sprint("pod", n.pods), &corev1.Container{Image: ref, ImagePullPolicy: policy}, keyring, func(string, string, string) {})
	why := (*image.Error)(nil)
	if err != nil && !errors.As(err, &why) {
		n.Fatal(err)
	}
	if why == nil {
		return ""
	}
	return why.Reason
}

func TestPrivateImagesAskForCredentials(t *testing.T) {
	store := private{fake.New("reg.test/app:1", "reg.test/other:1"), "right"}
	if _, err := store.ImportImages(t.Context(), strings.NewReader("reg.test/loaded:1")); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	n := &node{T: t, puller: image.NewPuller(t.Context(), store, records(t, dir))}
	right, same := secret(t, "a", "s", "right"), secret(t, "b", "t", "right")
	if got := n.ask(app, corev1.PullIfNotPresent, secret(t, "a", "old", "wrong"), right); got != "" {
		t.Errorf("with two secrets for the registry, one of them right: %s", got)
	}
	for range 2 { // the second time after a restart of the agent
		for _, test := range []struct {
			name, ref string
			policy    corev1.PullPolicy
			secrets   []*corev1.Secret
			want      string
		}{
			{"no secret", app, corev1.PullIfNotPresent, nil, image.ReasonPull},
			{"another secret", app, corev1.PullIfNotPresent, []*corev1.Secret{secret(t, "b", "s", "wrong")}, image.ReasonPull},
			{"no secret, never", app, corev1.PullNever, nil, image.ReasonNeverPull},
			{"the secret, never", app, corev1.PullNever, []*corev1.Secret{right}, ""},
			{"the credential in another secret", app, corev1.PullIfNotPresent, []*corev1.Secret{same}, ""},
			{"the secret with a new password", app, corev1.PullIfNotPresent, []*corev1.Secret{secret(t, "a", "s", "new")}, ""},
			{"an image that was there before", "reg.test/loaded:1", corev1.PullIfNotPresent, nil, ""},
		} {
			if got := n.ask(test.ref, test.policy, test.secrets...); got != test.want {
				t.Errorf("%s: %q, want %q", test.name, got, test.want)
			}
		}
		n.puller = image.NewPuller(t.Context(), store, records(t, dir))
	}
	// Once somebody got it without credentials, everyone may have it.
	n.puller = image.NewPuller(t.Context(), store.Runtime, records(t, dir))
	if got := n.ask(app, corev1.PullIfNotPresent); got != "" {
		t.Errorf("a registry that is public now: %s", got)
	}
	n.puller = image.NewPuller(t.Context(), store, records(t, dir))
	if got := n.ask(app, corev1.PullIfNotPresent); got != "" {
		t.Errorf("an image that was public: %s", got)
	}
}

// What `muster image load` put into the cluster is as good as present on each node, and
// nothing else is asked for by a pod that forbids to pull.
func TestLoadedImagesArePresent(t *testing.T) {
	store := fake.New("reg.test/public:1")
	store.Load("reg.test/loaded:1")
	n := &node{T: t, puller: image.NewPuller(t.Context(), store, records(t, ""))}
	for ref, want := range map[string]string{"reg.test/loaded:1": "", "reg.test/public:1": image.ReasonNeverPull} {
		if got := n.ask(ref, corev1.PullNever); got != want {
			t.Errorf("%s: %q, want %q", ref, got, want)
		}
	}
	if n := store.Pulls(); n != 0 {
		t.Errorf("%d pulls from registries", n)
	}
}

// elsewhere is a node whose images are made for another platform.
type elsewhere struct{ *fake.Runtime }

func (e elsewhere) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error) {
	img, err := e.Runtime.Pull(ctx, ref, auth)
	img.Foreign = "linux/arm64"
	return img, err
}

func TestImageForAnotherPlatform(t *testing.T) {
	puller := image.NewPuller(t.Context(), elsewhere{fake.New("app")}, records(t, ""))
	var warnings string
	_, err := puller.Ensure(t.Context(), "pod", &corev1.Container{Image: "app"}, nil, func(eventType, _, message string) {
		if eventType == corev1.EventTypeWarning {
			warnings += message
		}
	})
	if err != nil || !strings.Contains(warnings, "is built for linux/arm64") {
		t.Errorf("%v; warned %q", err, warnings)
	}
}

// An agent that is killed while it pulls does not know later who may have the image.
func TestPullCutShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := private{fake.New(app), "right"}
		store.SetPullTime(time.Minute)
		dir := t.TempDir()
		killed, keyring := image.NewPuller(t.Context(), store, records(t, dir)), image.Keyring{}
		if err := keyring.Add(secret(t, "a", "s", "right")); err != nil {
			t.Fatal(err)
		}
		go func() {
			_, _ = killed.Ensure(t.Context(), "pod", &corev1.Container{Image: app}, keyring, func(string, string, string) {})
		}()
		time.Sleep(time.Second)
		later := &node{T: t, puller: image.NewPuller(t.Context(), store, records(t, dir))}
		synctest.Sleep(time.Minute)
		if _, err := store.Image(t.Context(), app); err != nil {
			t.Fatal(err)
		}
		if got := later.ask(app, corev1.PullIfNotPresent); got != image.ReasonPull {
			t.Errorf("a pod without the secret: %q", got)
		}
		if got := later.ask(app, corev1.PullIfNotPresent, secret(t, "a", "s", "right")); got != "" {
			t.Errorf("a pod with the secret: %q", got)
		}
	})
}

// While a pull is held back, the pod's status still tells why the last one failed.
func TestBackOffReportsTheCause(t *testing.T) {
	puller := image.NewPuller(t.Context(), private{fake.New(), "right"}, records(t, ""))
	c := &corev1.Container{Image: "reg.test/app:1", ImagePullPolicy: corev1.PullIfNotPresent}
	var messages, events []string
	for range 2 {
		_, err := puller.Ensure(t.Context(), "pod", c, nil, func(_, reason, message string) { events = append(events, reason+": "+message) })
		why := (*image.Error)(nil)
		if !errors.As(err, &why) {
			t.Fatal(err)
		}
		messages = append(messages, why.Reason+": "+why.Message)
	}
	const want = `ErrImagePull: 401 Unauthorized|ImagePullBackOff: Back-off pulling image "reg.test/app:1": ErrImagePull: 401 Unauthorized`
	if got := strings.Join(messages, "|"); got != want {
		t.Errorf("status %s\nwant   %s", got, want)
	}
	const told = `Pulling: Pulling image "reg.test/app:1"|BackOff: Back-off pulling image "reg.test/app:1"`
	if got := strings.Join(events, "|"); got != told {
		t.Errorf("events %s\nwant   %s", got, told)
	}
}
