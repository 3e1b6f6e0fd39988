package auth_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

func TestNodeGetsOnlyTheWorkloadsOfItsPods(t *testing.T) {
	store := cluster()
	put := func(resource, name string, obj interface{ Marshal() ([]byte, error) }, index ...string) {
		value, err := obj.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		key := &storev1.Key{Resource: resource, Namespace: "shop", Name: name}
		op := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: value, Index: index}
		store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
	}
	owned := func(apiVersion, kind, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: name, Controller: new(true)}}}
	}
	put("replicasets.apps", "db-1", &appsv1.ReplicaSet{ObjectMeta: owned("apps/v1", "Deployment", "db")})
	put("replicasets.apps", "web-1", &appsv1.ReplicaSet{ObjectMeta: owned("apps/v1", "Deployment", "web")})
	put("pods", "db", &corev1.Pod{ObjectMeta: owned("apps/v1", "ReplicaSet", "db-1")}, "spec.nodeName=n1")
	put("pods", "web", &corev1.Pod{ObjectMeta: owned("apps/v1", "ReplicaSet", "web-1")}, "spec.nodeName=n2")
	put("pods", "logs", &corev1.Pod{ObjectMeta: owned("apps/v1", "DaemonSet", "logs")}, "spec.nodeName=n1")
	put("pods", "seed", &corev1.Pod{ObjectMeta: owned("batch/v1", "Job", "seed")}, "spec.nodeName=n1")
	put("pods", "bare", &corev1.Pod{}, "spec.nodeName=n1")
	authorizer := auth.NewAuthorizer(store)
	for _, c := range []struct {
		verb, resource, namespace, name string
		want                            bool
	}{
		{"get", "replicasets.apps", "shop", "db-1", true},
		{"get", "deployments.apps", "shop", "db", true},
		{"get", "daemonsets.apps", "shop", "logs", true},
		{"get", "jobs.batch", "shop", "seed", true},
		{"get", "replicasets.apps", "shop", "web-1", false},
		{"get", "deployments.apps", "shop", "web", false},
		{"get", "deployments.apps", "shop", "logs", false},
		{"get", "deployments.apps", "default", "db", false},
		{"list", "deployments.apps", "shop", "", false},
		{"update", "deployments.apps", "shop", "db", false},
	} {
		request := auth.Request{User: node, Verb: c.verb, Resource: schema.ParseGroupResource(c.resource), Namespace: c.namespace, Name: c.name}
		if err := authorizer.Authorize(request); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
