package poddata_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
)

func TestOf(t *testing.T) {
	claim := func(name string, readOnly bool) corev1.Volume {
		source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "pvc-" + name, ReadOnly: readOnly}
		return corev1.Volume{Name: name, PersistentVolumeClaim: source}
	}
	spec := &corev1.PodSpec{
		Volumes: []corev1.Volume{
			claim("data", false), claim("fixed", true), claim("unused", false), claim("block", false),
			{Name: "host", HostPath: &corev1.HostPathVolumeSource{Path: "/srv//db/"}},
			{Name: "share", NFS: &corev1.NFSVolumeSource{Server: "nas", Path: "/media"}},
			{Name: "scratch", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		},
		InitContainers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "data"}}}},
		Containers: []corev1.Container{{
			VolumeMounts: []corev1.VolumeMount{
				{Name: "data", ReadOnly: true}, {Name: "fixed"}, {Name: "host"}, {Name: "share", ReadOnly: true}, {Name: "scratch"},
			},
			VolumeDevices: []corev1.VolumeDevice{{Name: "block"}},
		}},
	}
	want := []poddata.Location{
		{Kind: poddata.Claim, Volume: "data", Name: "pvc-data", Writable: true},
		{Kind: poddata.Claim, Volume: "fixed", Name: "pvc-fixed"},
		{Kind: poddata.Claim, Volume: "block", Name: "pvc-block", Writable: true},
		{Kind: poddata.HostPath, Volume: "host", Path: "/srv/db", Writable: true},
		{Kind: poddata.NFS, Volume: "share", Name: "nas", Path: "/media"},
	}
	if got := poddata.Of(spec); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOverlaps(t *testing.T) {
	host := func(path string) poddata.Location { return poddata.Location{Kind: poddata.HostPath, Path: path} }
	claim := func(name string) poddata.Location { return poddata.Location{Kind: poddata.Claim, Name: name} }
	for _, c := range []struct {
		a, b poddata.Location
		want bool
	}{
		{claim("a"), claim("a"), true},
		{claim("a"), claim("b"), false},
		{host("/srv/db"), host("/srv/db"), true},
		{host("/srv"), host("/srv/db"), true},
		{host("/"), host("/srv"), true},
		{host("/srv/db"), host("/srv/db2"), false},
		{host("/srv"), poddata.Location{Kind: poddata.NFS, Name: "nas", Path: "/srv"}, false},
	} {
		if c.a.Overlaps(c.b) != c.want || c.b.Overlaps(c.a) != c.want {
			t.Errorf("%+v overlaps %+v: want %t", c.a, c.b, c.want)
		}
	}
}
