package image_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime/fake"
)

func TestBackoff(t *testing.T) {
	b := image.NewBackoff(10*time.Second, 5*time.Minute)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	if left, _ := b.Remaining("a", now, now); left != 0 {
		t.Errorf("unknown key waits %v", left)
	}
	for i, want := range []time.Duration{10, 20, 40, 80, 160, 300, 300} {
		if got := b.Next("a", now, now); got != want*time.Second {
			t.Errorf("delay %d is %v, want %v", i, got, want*time.Second)
		}
	}
	if left, delay := b.Remaining("a", now, now.Add(time.Minute)); left != 4*time.Minute || delay != 5*time.Minute {
		t.Errorf("left %v of %v", left, delay)
	}
	later := now.Add(10*time.Minute + time.Second)
	if left, _ := b.Remaining("a", later, later); left != 0 {
		t.Errorf("after ten minutes without failure it still waits %v", left)
	}
	if got := b.Next("a", later, later); got != 10*time.Second {
		t.Errorf("starts over with %v", got)
	}
}

func TestKeyring(t *testing.T) {
	k := image.Keyring{}
	secret := func(json string) *corev1.Secret {
		return &corev1.Secret{Name: "s", Type: corev1.SecretTypeDockerConfigJson,
			Data: map[string][]byte{corev1.DockerConfigJsonKey: []byte(json)}}
	}
	err := k.Add(secret(`{"auths":{
		"https://index.docker.io/v1/":{"auth":"aHViOnNlY3JldA=="},
		"reg.test":{"username":"all","password":"p"},
		"*.wild.test:5000":{"username":"wild","password":"p"},
		"https://ported.test:5000/v2/team/":{"auth":"cG9ydGVkOnA"},
		"reg.test/team":{"username":"team","password":"p"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for ref, want := range map[string][]string{
		"busybox": {"hub"}, "reg.test/x": {"all"}, "reg.test/team/app:1": {"team", "all"}, "other.test/x": nil,
		"reg.test/teamwork":  {"team", "all"}, // kubelet compares the beginning, too
		"a.wild.test:5000/x": {"wild"}, "a.wild.test/x": nil, "a.b.wild.test:5000/x": nil,
		"ported.test:5000/team/x": {"ported"}, "ported.test:5000/x": nil, "ported.test/team/x": nil,
	} {
		named, err := reference.ParseDockerRef(ref)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, a := range k.Lookup(named) {
			got = append(got, a.Auth.Username)
		}
		if strings.Join(got, ",") != strings.Join(want, ",") {
			t.Errorf("%s: %v, want %v", ref, got, want)
		}
	}
	if err := k.Add(&corev1.Secret{Type: corev1.SecretTypeOpaque}); err == nil {
		t.Error("an opaque secret is taken for credentials")
	}
	if err := k.Add(secret("{")); err == nil {
		t.Error("broken JSON is taken")
	}
	for range 20 { // The order in which the registries are read differs.
		half := image.Keyring{}
		if err := half.Add(secret(`{"auths":{"a.test":{"auth":"dTpw"},"b.test":{"auth":"dTpw"},"c.test":{"auth":"?"}}}`)); err == nil || len(half) != 0 {
			t.Fatalf("of a secret with a mistake %v is taken, %v", half, err)
		}
	}
}

func TestPodsShareOnePull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := fake.New("app")
		store.SetPullTime(time.Minute)
		p := image.NewPuller(t.Context(), store, records(t, ""))
		c := &corev1.Container{Image: "app", ImagePullPolicy: corev1.PullIfNotPresent}
		quiet := func(string, string, string) {}
		done := make(chan error, 3)
		impatient, cancel := context.WithCancel(t.Context())
		for i, ctx := range []context.Context{impatient, t.Context(), t.Context()} {
			go func() {
				_, err := p.Ensure(ctx, fmt.Sprint("pod", i), c, nil, quiet)
				done <- err
			}()
		}
		synctest.Wait()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("a pod that goes away waits on: %v", err)
		}
		for range 2 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if n := store.Pulls(); n != 1 {
			t.Errorf("%d pulls", n)
		}
	})
}
