package volume

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

type signers struct{ Source }

func (signers) Certificate(_ context.Context, _ *corev1.Pod, place string, p *corev1.PodCertificateProjection) (key, chain []byte, err error) {
	return []byte("key of " + place + ", "), []byte("chain by " + p.SignerName), nil
}

func TestCertificateFiles(t *testing.T) {
	v := &corev1.Volume{Name: "tls", Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
		{PodCertificate: &corev1.PodCertificateProjection{SignerName: "a", KeyPath: "key", CertificateChainPath: "chain"}},
		{PodCertificate: &corev1.PodCertificateProjection{SignerName: "b", CredentialBundlePath: "own/all"}},
	}}}
	if !holdsSecrets(v) {
		t.Error("keys would reach the disk")
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{RunAsUser: ptr.To[int64](7)}, Containers: make([]corev1.Container, 1)}}
	files, _, err := project(t.Context(), pod, v, signers{})
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, f := range files {
		got += fmt.Sprintf("%s %o %d: %s\n", f.path, f.mode, *f.owner, f.data)
	}
	const want = "key 600 7: key of tls[0], \nchain 600 7: chain by a\nown/all 600 7: key of tls[1], chain by b\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
