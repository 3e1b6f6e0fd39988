package image_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

// failingStore fails every pull.
type failingStore struct {
	*fake.Runtime
	err error
}

func (s failingStore) Pull(context.Context, string, *runtime.RegistryAuth) (runtime.Image, error) {
	return runtime.Image{}, fmt.Errorf("failed to pull and unpack image: %w", s.err)
}

// behindMirror is the error of a host whose mirror lacks the image.
type behindMirror string

func (e behindMirror) Error() string  { return "not found; " + e.Hidden() }
func (e behindMirror) Hidden() string { return string(e) }

func TestFailedPullHasAFinding(t *testing.T) {
	withSecret := image.Keyring{}
	if err := withSecret.Add(secret(t, "a", "s", "right")); err != nil {
		t.Fatal(err)
	}
	for failure, want := range map[error]finding.Args{
		errors.New("not found"):                    {Fault: finding.ImageNotFound},
		behindMirror("reg.test: 401 Unauthorized"): {Fault: finding.AccessDenied},
		behindMirror("reg.test: 502 Bad Gateway"):  {Fault: finding.RegistryFailed, Detail: "reg.test: 502 Bad Gateway"},
	} {
		for _, keyring := range []image.Keyring{nil, withSecret} {
			puller := image.NewPuller(t.Context(), failingStore{fake.New(), failure}, records(t, ""))
			_, err := puller.Ensure(t.Context(), "pod", &corev1.Container{Name: "main", Image: app}, keyring, func(_, _, _ string) {})
			failed, ok := errors.AsType[*image.Error](err)
			if !ok {
				t.Fatal(err)
			}
			expected := finding.Finding{Code: finding.ImagePull, Args: want}
			if parsed := cause.OfImagePull(app, failed.Message); parsed != expected {
				t.Errorf("%v: parsed %+v, want %+v", err, parsed, expected)
			}
			expected.Args.Container = "main"
			if failed.Finding != expected {
				t.Errorf("%v: attached %+v, want %+v", err, failed.Finding, expected)
			}
		}
	}
}
