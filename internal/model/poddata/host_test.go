package poddata_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
)

// mounting returns a spec with host paths in the form PATH[:ro][:SUBPATH].
func mounting(mounts string) *corev1.PodSpec {
	spec := &corev1.PodSpec{Containers: make([]corev1.Container, 1)}
	for mount := range strings.FieldsSeq(mounts) {
		path, option, _ := strings.Cut(mount, ":")
		source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: mount, VolumeSource: source})
		m := corev1.VolumeMount{Name: mount, ReadOnly: option == "ro", SubPath: strings.TrimPrefix(option, "ro")}
		spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, m)
	}
	return spec
}

func TestHostData(t *testing.T) {
	for _, c := range []struct {
		mounts        string
		daemon        bool
		written, data string
	}{
		{mounts: "/srv/db/ /srv/db /media:ro", written: "/srv/db /srv/db", data: "/srv/db"},
		{mounts: "/run/media/me/disk", written: "/run/media/me/disk", data: "/run/media/me/disk"},
		{mounts: "/var:lib/app", written: "/var/lib/app", data: "/var/lib/app"},
		{mounts: "/dev/dri /proc /sys/fs/cgroup /etc/localtime /var/run/docker.sock"},
		{mounts: "/ /dev/sdb /run/app /var/log", written: "/ /dev/sdb /run/app /var/log"},
		{mounts: "/devel /var/log/app /var/lib/docker/volumes/v", written: "/devel /var/log/app /var/lib/docker/volumes/v", data: "/devel /var/log/app /var/lib/docker/volumes/v"},
		{mounts: "/var/log:ro /var/lib/collector", daemon: true, written: "/var/lib/collector"},
		{mounts: "/var/log:ro /var/lib/collector", written: "/var/lib/collector", data: "/var/lib/collector"},
		{mounts: "/srv/objects /etc/localtime", daemon: true, written: "/srv/objects", data: "/srv/objects"},
	} {
		spec := mounting(c.mounts)
		var written []string
		for _, l := range poddata.Written(spec) {
			written = append(written, l.Path)
		}
		if !slices.Equal(written, strings.Fields(c.written)) {
			t.Errorf("%s: writes to %v, want %s", c.mounts, written, c.written)
		}
		if data := poddata.HostData(spec, c.daemon); !slices.Equal(data, strings.Fields(c.data)) {
			t.Errorf("%s: has data in %v, want %s", c.mounts, data, c.data)
		}
	}
}
