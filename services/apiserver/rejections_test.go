package apiserver_test

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

func TestRejectedPodsHaveFindingsOnlyOverGRPC(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	rest := server.client(t, pki.AdminIdentity())
	client := server.sdkClient(t)
	newNamespace(t.Context(), t, rest, "restricted", map[string]string{"pod-security.kubernetes.io/enforce": "restricted"})
	for namespace, limited := range map[string]corev1.ResourceName{"full": "pods", "metered": "requests.cpu"} {
		newNamespace(t.Context(), t, rest, namespace, nil)
		quota := &corev1.ResourceQuota{Namespace: namespace, Name: "q"}
		quota.Spec.Hard = corev1.ResourceList{limited: resource.MustParse("0")}
		if _, err := sdk.Create(t.Context(), client, quota); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ namespace, account, class string }{
		{namespace: "restricted"},
		{namespace: "full"},
		{namespace: "metered"},
		{namespace: "default", account: "missing"},
		{namespace: "default", class: "missing"},
	} {
		pod := sleeper("p")
		pod.Namespace = test.namespace
		pod.Spec.ServiceAccountName = test.account
		pod.Spec.PriorityClassName = test.class
		_, restErr := rest.CoreV1().Pods(pod.Namespace).Create(t.Context(), pod, metav1.CreateOptions{})
		if !apierrors.IsForbidden(restErr) || finding.OfRejection(restErr) != nil {
			t.Fatalf("%+v: REST returned %#v", test, restErr)
		}
		want := []finding.Finding{cause.OfFailedCreate(restErr.Error())}
		other := &corev1.ConfigMap{Namespace: "default", Name: "other"}
		for _, ops := range [][]sdk.Operation{{sdk.CreateOp(pod)}, {sdk.CreateOp(other), sdk.CreateOp(pod)}} {
			_, err := client.Transact(t.Context(), ops...)
			if got := finding.OfRejection(err); !reflect.DeepEqual(got, want) {
				t.Errorf("%v has the findings %+v, want %+v", err, got, want)
			}
		}
	}
}
