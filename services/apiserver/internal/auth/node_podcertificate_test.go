package auth_test

import (
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// certified holds pods on two nodes that have certificates, and a request of each node.
func certified(t *testing.T) *auth.Authorizer {
	t.Helper()
	store := state.New()
	put := func(resource string, obj interface {
		metav1.Object
		Marshal() ([]byte, error)
	}) {
		value, err := obj.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		op := &storev1.Operation{Key: &storev1.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()}, Action: storev1.Action_ACTION_PUT, Value: value}
		store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
	}
	put("serviceaccounts", &corev1.ServiceAccount{Namespace: "default", Name: "robot", UID: "account"})
	for _, n := range []string{"n1", "n2"} {
		put("nodes", &corev1.Node{Name: n, UID: "node"})
		put("pods", &corev1.Pod{Namespace: "default", Name: "on-" + n, UID: "pod", Spec: corev1.PodSpec{
			NodeName: n, ServiceAccountName: "robot",
			Volumes: []corev1.Volume{{Name: "tls", Projected: &corev1.ProjectedVolumeSource{
				Sources: []corev1.VolumeProjection{{PodCertificate: &corev1.PodCertificateProjection{SignerName: "example.com/s"}}},
			}}},
		}})
		request := wanted()
		request.Name, request.Spec.NodeName = "of-"+n, types.NodeName(n)
		put("podcertificaterequests.certificates.k8s.io", request)
	}
	return auth.NewAuthorizer(store)
}

// wanted is a request that n1 may make.
func wanted() *certificatesv1.PodCertificateRequest {
	return &certificatesv1.PodCertificateRequest{Namespace: "default", Spec: certificatesv1.PodCertificateRequestSpec{
		SignerName: "example.com/s", PodName: "on-n1", PodUID: "pod", ServiceAccountName: "robot", ServiceAccountUID: "account", NodeName: "n1", NodeUID: "node",
	}}
}

func TestNodeReadsItsOwnCertificateRequests(t *testing.T) {
	a := certified(t)
	for _, test := range []struct {
		verb, sub, name, fields string
		want                    bool
	}{
		{"create", "", "", "", true},
		{"get", "", "of-n1", "", true},
		{"get", "", "of-n2", "", false},
		{"get", "", "other", "", false},
		{"watch", "", "", "spec.nodeName=n1", true},
		{"watch", "", "", "spec.nodeName=n2", false},
		{"list", "", "", "", false},
		{"delete", "", "of-n1", "", false},
		{"update", "status", "of-n1", "", false},
	} {
		err := a.Authorize(auth.Request{User: node, Verb: test.verb, Resource: certificatesv1.Resource("podcertificaterequests"), Subresource: test.sub,
			Namespace: "default", Name: test.name, Fields: fields.ParseSelectorOrDie(test.fields)})
		if (err == nil) != test.want {
			t.Errorf("%s %s/%s %q: %v", test.verb, test.name, test.sub, test.fields, err)
		}
	}
}

// A signer issues what a request says: nodes must not be able to speak for pods of others.
func TestNodeAsksForCertificatesOfItsPodsOnly(t *testing.T) {
	a := certified(t)
	for _, test := range []struct {
		name   string
		change func(*certificatesv1.PodCertificateRequestSpec)
		want   string
	}{
		{"its pod's", func(*certificatesv1.PodCertificateRequestSpec) {}, ""},
		{"as another node", func(s *certificatesv1.PodCertificateRequestSpec) { s.PodName, s.NodeName = "on-n2", "n2" },
			`PodCertificateRequest.Spec.NodeName="n2", which is not the requesting node "n1"`},
		{"another node's pod", func(s *certificatesv1.PodCertificateRequestSpec) { s.PodName = "on-n2" },
			`pod "default/on-n2" is not running on node "n1" named in the PodCertificateRequest`},
		{"no pod", func(s *certificatesv1.PodCertificateRequestSpec) { s.PodName = "x" },
			`pod "default/x" named in the PodCertificateRequest not found`},
		{"an earlier pod", func(s *certificatesv1.PodCertificateRequestSpec) { s.PodUID = "old" },
			`PodCertificateRequest for pod "default/on-n1" contains pod UID ("old") which differs from running pod "pod"`},
		{"another account", func(s *certificatesv1.PodCertificateRequestSpec) { s.ServiceAccountName = "admin" },
			`PodCertificateRequest for pod "default/on-n1" contains serviceAccountName ("admin") that differs from running pod ("robot")`},
		{"an earlier account", func(s *certificatesv1.PodCertificateRequestSpec) { s.ServiceAccountUID = "old" },
			`PodCertificateRequest for pod "default/on-n1" names service account UID "old", which differs from the running service account ("account")`},
		{"another signer", func(s *certificatesv1.PodCertificateRequestSpec) { s.SignerName = "example.com/t" },
			`pod "default/on-n1" does not mount a podCertificate projected volume for signer "example.com/t"`},
		{"an earlier node", func(s *certificatesv1.PodCertificateRequestSpec) { s.NodeUID = "old" },
			`PodCertificateRequest for pod "default/on-n1" names node UID "old", inconsistent with the running node ("node")`},
	} {
		request := wanted()
		test.change(&request.Spec)
		got := ""
		if err := a.AuthorizeChange(auth.Request{User: node, Verb: "create", Resource: certificatesv1.Resource("podcertificaterequests"), Namespace: "default"}, nil, request); err != nil {
			got = err.Error()
		}
		if test.want != "" {
			test.want = "podcertificaterequests.certificates.k8s.io is forbidden: " + test.want
		}
		if got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", test.name, got, test.want)
		}
	}
}
