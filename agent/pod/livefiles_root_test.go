//go:build root

package pod_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestSignalWaitsForTheLiveFiles(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		dir := filepath.Join(r.config().Dir, "uid-a", "volumes")
		defer func() { _ = volume.Remove(dir) }()
		r.cluster.secrets["files"] = &corev1.Secret{Data: map[string][]byte{"conf": []byte("old")}}
		r.apply(with(simple("a"), func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "v", Secret: &corev1.SecretVolumeSource{SecretName: "files"}}}
			p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "v", MountPath: "/v"}}
		}))
		edited := &corev1.Secret{Data: map[string][]byte{"0": []byte("new")}}
		edited.Annotations = map[string]string{dockercompat.LiveFiles: `{"items":[{"key":"0","path":"conf"}]}`}
		r.cluster.secrets["files"] = edited
		r.cluster.setDown(true)
		r.request(dockercompat.Request{Action: dockercompat.Signal, Signal: "SIGWINCH"})
		r.after(time.Second)
		if r.cluster.countEvents("Sending SIGWINCH") > 0 {
			t.Error("the signal has preceded the files")
		}
		r.cluster.setDown(false)
		r.after(30 * time.Second)
		content, err := os.ReadFile(filepath.Join(dir, "v", "conf"))
		if string(content) != "new" || r.cluster.countEvents("Sending SIGWINCH") != 1 {
			t.Errorf("the file has %q (%v), or the signal is missing", content, err)
		}
	})
}
