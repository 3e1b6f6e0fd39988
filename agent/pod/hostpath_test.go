package pod_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
)

func TestLostHostPathIsNotRecreated(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		dir := filepath.Join(r.dir, "db")
		fill := func() {
			if err := os.MkdirAll(dir+"/rows", 0o700); err != nil {
				t.Fatal(err)
			}
		}
		fill()
		node := new(corev1.Node)
		poddata.SetExpected(&node.ObjectMeta, []poddata.Expected{{Path: dir}})
		r.node.Store(node)
		p := simple("a")
		p.Spec.Volumes = []corev1.Volume{
			{Name: "db", HostPath: &corev1.HostPathVolumeSource{Path: dir}},
			{Name: "refreshed", DownwardAPI: &corev1.DownwardAPIVolumeSource{}},
		}
		p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "db", MountPath: "/db"}}
		r.apply(p)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		r.after(3 * time.Minute)
		r.expectMain("Running running 0")
		r.runtime.Kill("uid-a", "main", 1)
		r.after(3 * time.Minute)
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) || r.main("a").State.Running != nil {
			t.Errorf("the directory has the error %v, and the container is %+v", err, r.main("a").State)
		}
		fill()
		r.after(3 * time.Minute)
		r.expectMain("Running running 1")
	})
}
