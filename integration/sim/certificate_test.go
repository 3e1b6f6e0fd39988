package sim_test

import (
	"context"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// A node asks again for a pod's certificate when its request is gone without an answer, as it is
// after a quarter of an hour. The API server does not tell it whose a missing request was.
func TestPodAsksAgainForItsCertificate(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		sim.Create(c, &corev1.Pod{Namespace: "default", Name: "web", Spec: corev1.PodSpec{
			AutomountServiceAccountToken: new(false), Containers: []corev1.Container{{Name: "c", Image: "whoami:1"}},
			Volumes: []corev1.Volume{{Name: "tls", Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
				{PodCertificate: &corev1.PodCertificateProjection{SignerName: "example.com/s", KeyType: "ED25519", CredentialBundlePath: "tls.pem"}},
			}}}},
		}})
		last := ""
		asked := func(ctx context.Context) error {
			page, err := sdk.List[*certificatesv1.PodCertificateRequest](ctx, c.Client, sdk.ListOptions{Namespace: "default"})
			if err == nil && (len(page.Items) == 0 || page.Items[0].Name == last) {
				err = errNotYet
			}
			if err == nil {
				last = page.Items[0].Name
			}
			return err
		}
		c.Eventually(time.Minute, asked)
		if err := sdk.Delete[*certificatesv1.PodCertificateRequest](t.Context(), c.Client, "default", last, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		c.Eventually(5*time.Minute, asked)
		if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, "default", "web", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	})
}
