package controllermanager_test

import (
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestCABundleIsPublished(t *testing.T) {
	inWorld(t, func(w *world) {
		bundle := func(name, signer, text string) {
			create(w, &certificatesv1.ClusterTrustBundle{Name: name,
				Spec: certificatesv1.ClusterTrustBundleSpec{SignerName: signer, TrustBundle: text}})
		}
		const signer = "kubernetes.io/kube-apiserver-serving"
		bundle("kubernetes.io:kube-apiserver-serving:before", signer, "of another life")
		bundle("own", "", "a user's")
		_, stop := w.manage("a")
		defer stop()
		create(w, &corev1.Namespace{Name: metav1.NamespaceSystem})
		w.within(time.Second, "one bundle of the signer beside the user's", func() bool {
			all := list[*certificatesv1.ClusterTrustBundle](w)
			return len(all) == 2 && all[0].Name == "kubernetes.io:kube-apiserver-serving:81acd762140fa692a142822d" &&
				all[0].Spec.SignerName == signer && all[0].Spec.TrustBundle == "a certificate" && all[1].Name == "own"
		})
	})
}
