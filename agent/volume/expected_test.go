package volume_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/poddata"
)

func TestExpectedHostPaths(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.MkdirAll(dir+"/empty/lost+found", 0o700), os.MkdirAll(dir+"/filled/data", 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		mounted, expected string
		nodes             []string
		waits             bool
	}{
		{"missing", "missing", nil, true},
		{"missing/below", "missing", nil, true},
		{"empty", "empty", nil, true},
		{"filled", "filled", nil, false},
		{"filled", "missing", nil, false},
		{"missing", "missing", []string{"this"}, true},
		{"missing", "missing", []string{"other"}, false},
		{"empty", "empty", []string{"this"}, false},
	} {
		source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: filepath.Join(dir, c.mounted)}}
		pod := &corev1.Pod{Spec: corev1.PodSpec{
			NodeName: "this", Volumes: []corev1.Volume{{Name: "v", VolumeSource: source}},
			Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "v"}}}},
		}}
		poddata.SetExpected(&pod.ObjectMeta, []poddata.Expected{{Path: filepath.Join(dir, c.expected), Nodes: c.nodes}})
		if err := volume.CheckExpected(pod); (err != nil) != c.waits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
