package volume_test

import (
	"context"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/volume"
)

// trusting is a cluster with these bundles, whatever is asked for.
type trusting struct {
	source
	bundles []certificatesv1.ClusterTrustBundle
}

func (s trusting) TrustBundles(context.Context, *corev1.ClusterTrustBundleProjection) ([]certificatesv1.ClusterTrustBundle, error) {
	return s.bundles, nil
}

func (source) TrustBundles(context.Context, *corev1.ClusterTrustBundleProjection) ([]certificatesv1.ClusterTrustBundle, error) {
	return nil, nil
}

func (source) Certificate(context.Context, *corev1.Pod, string, *corev1.PodCertificateProjection) (key, chain []byte, err error) {
	return nil, nil, errors.New("no signer here")
}

// authority is one in PEM, as far as a node looks at it.
func authority(name string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(name)}))
}

func trust(p corev1.ClusterTrustBundleProjection) *corev1.Pod {
	p.Path = "ca/all.pem"
	return podWith(corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ClusterTrustBundle: &p}}}})
}

func TestTrustBundlesAreMerged(t *testing.T) {
	bundle := func(text ...string) certificatesv1.ClusterTrustBundle {
		return certificatesv1.ClusterTrustBundle{Spec: certificatesv1.ClusterTrustBundleSpec{TrustBundle: strings.Join(text, "")}}
	}
	src := trusting{bundles: []certificatesv1.ClusterTrustBundle{bundle("of the office\n", authority("a"), authority("b")), bundle(authority("b"), authority("c"))}}
	dir, pod := t.TempDir(), trust(corev1.ClusterTrustBundleProjection{SignerName: new("example.com/s"), LabelSelector: &metav1.LabelSelector{}})
	paths, err := volume.Make(t.Context(), dir, pod, src)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(paths["v"], "ca/all.pem")
	first := read(t, name)
	for _, a := range []string{"a", "b", "c"} {
		if strings.Count(first, authority(a)) != 1 {
			t.Errorf("authority %s is not there once: %s", a, first)
		}
	}
	if len(first) != 3*len(authority("a")) {
		t.Errorf("more than authorities: %s", first)
	}
	// Another order would have programs load the file again for nothing.
	src.bundles[0], src.bundles[1] = src.bundles[1], src.bundles[0]
	if _, err := volume.Make(t.Context(), dir, pod, src); err != nil || read(t, name) != first {
		t.Errorf("the order changed, %v", err)
	}
	src.bundles = src.bundles[:1]
	if _, err := volume.Make(t.Context(), dir, pod, src); err != nil || strings.Contains(read(t, name), authority("a")) {
		t.Errorf("an authority that is no longer trusted is there, %v", err)
	}
}

func TestMissingTrustBundles(t *testing.T) {
	const failed = `MountVolume.SetUp failed for volume "v" : `
	for _, test := range []struct {
		p    corev1.ClusterTrustBundleProjection
		want string
	}{
		{corev1.ClusterTrustBundleProjection{Name: new("roots")}, failed + `clustertrustbundle "roots" not found`},
		{corev1.ClusterTrustBundleProjection{SignerName: new("a.b/c"), LabelSelector: &metav1.LabelSelector{}}, failed + `no clustertrustbundle of signer "a.b/c" matches the labelSelector`},
		{corev1.ClusterTrustBundleProjection{SignerName: new("a.b/c")}, failed + `clustertrustbundles of signer "a.b/c" require a labelSelector: use {} to select all`},
		{corev1.ClusterTrustBundleProjection{Name: new("roots"), Optional: new(true)}, ""},
	} {
		dir := t.TempDir()
		paths, err := volume.Make(t.Context(), dir, trust(test.p), source{})
		if (err != nil && err.Error() != test.want) || (err == nil && test.want != "") {
			t.Errorf("got  %v\nwant %s", err, test.want)
		}
		if test.want != "" {
			continue
		}
		if info, err := os.Stat(filepath.Join(paths["v"], "ca/all.pem")); err != nil || info.Size() != 0 || info.Mode() != 0o644 {
			t.Errorf("want an empty file, got %+v, %v", info, err)
		}
	}
}

// A user who forgot two things hears of both, and signers are asked for all certificates at once.
func TestAllMissingSourcesAreReported(t *testing.T) {
	pod := trust(corev1.ClusterTrustBundleProjection{Name: new("roots")})
	p := pod.Spec.Volumes[0].Projected
	p.Sources = append(p.Sources, corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{Name: "none"}})
	const want = "MountVolume.SetUp failed for volume \"v\" : clustertrustbundle \"roots\" not found\nconfigmap \"none\" not found"
	if _, err := volume.Make(t.Context(), t.TempDir(), pod, source{}); err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}
