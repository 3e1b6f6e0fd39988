package persistent

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// boundVolume is an API in which every PVC is bound to one volume.
type boundVolume struct{ pv *corev1.PersistentVolume }

func (boundVolume) Claim(context.Context, string, string) (*corev1.PersistentVolumeClaim, error) {
	return &corev1.PersistentVolumeClaim{
		Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}, Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound},
	}, nil
}

func (b boundVolume) Volume(context.Context, string) (*corev1.PersistentVolume, error) {
	return b.pv, nil
}

func (boundVolume) Annotate(context.Context, string, map[string]string) error { return nil }

func (boundVolume) UpdateClaimStatus(context.Context, *corev1.PersistentVolumeClaim) error {
	return nil
}

func localPV() *corev1.PersistentVolume {
	return &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{
		ClaimRef:               &corev1.ObjectReference{Name: "data"},
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver, VolumeHandle: "a"}},
	}}
}

func mountLocal(ctx context.Context, s *Volumes) error {
	_, err := s.Mount(ctx, &corev1.Pod{UID: "pod"}, &corev1.Volume{
		Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"},
	})
	return err
}

func TestAPodThatWaitsAfterARebootDoesNotBlockTheRestore(t *testing.T) {
	cfg := Config{
		Dir: t.TempDir(), Local: directory.Driver{Dir: t.TempDir()}, API: boundVolume{localPV()},
		Node: func() map[string]string { return nil },
	}
	running, exited := func(string) bool { return true }, func(string) bool { return false }
	before, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := mountLocal(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	if !before.Writable("a", exited) {
		t.Error("a pod that can restart its container with the volume does not count")
	}
	after, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if !after.Writable("a", running) {
		t.Error("a pod that has outlived the agent does not count")
	}
	if after.Writable("a", exited) {
		t.Error("a pod that must mount the volume again counts")
	}
}

func TestPodsWaitForTheDataAndTheGate(t *testing.T) {
	pv := localPV()
	local, gate := directory.Driver{Dir: t.TempDir()}, errors.New("closed")
	s, err := New(Config{
		Dir: t.TempDir(), Local: local, API: boundVolume{pv}, Node: func() map[string]string { return nil },
		Gate: func(context.Context, *corev1.Pod, *corev1.PersistentVolume) error { return gate },
	})
	if err != nil {
		t.Fatal(err)
	}
	mount := func() error { return mountLocal(t.Context(), s) }
	localvolume.SetSource(pv, localvolume.Source{Snapshot: "s"})
	if err := mount(); err == nil || !strings.Contains(err.Error(), "waiting for its data from a snapshot") {
		t.Errorf("with a source: %v", err)
	}
	pv.Annotations = nil
	if err := mount(); !errors.Is(err, gate) {
		t.Errorf("with a closed gate: %v", err)
	}
	if _, err := os.Stat(local.Path("a")); err == nil || len(s.Users("a")) > 0 {
		t.Error("a waiting pod has created the volume, or counts as its user")
	}
	gate = nil
	if err := mount(); err != nil || !slices.Equal(s.Users("a"), []string{"pod"}) {
		t.Errorf("got %v, and the users %q", err, s.Users("a"))
	}
}

func TestUsersOfAHostDirectory(t *testing.T) {
	s := &Volumes{records: map[mountKey]*record{}}
	for pod, from := range map[string]corev1.PersistentVolumeSource{
		"host":   {HostPath: &corev1.HostPathVolumeSource{Path: "/srv/db/"}},
		"static": {Local: &corev1.LocalVolumeSource{Path: "/srv/db"}},
		"other":  {Local: &corev1.LocalVolumeSource{Path: "/srv/web"}},
	} {
		src, err := persistent(&corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: from}}, false, false)
		if err != nil {
			t.Fatal(err)
		}
		s.records[mountKey{pod, "v"}] = &record{source: src}
	}
	got := s.DirectoryUsers(func(path string) bool { return path == "/srv/db" })
	slices.Sort(got)
	if !slices.Equal(got, []string{"host", "static"}) {
		t.Errorf("users: %v", got)
	}
}
