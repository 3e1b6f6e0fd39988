package auth_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

func TestWhoUsesPrivateImages(t *testing.T) {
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
	running := func(image string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Image: image}}}
	}
	files := corev1.VolumeSource{Image: &corev1.ImageVolumeSource{Reference: "muster.internal/original/files/site@sha256:1"}}
	put("pods", "web", &corev1.Pod{Spec: running("muster.internal/shop/web:1")}, "spec.nodeName=n1")
	put("pods", "restored", &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: files}}}}, "spec.nodeName=n1")
	put("pods", "elsewhere", &corev1.Pod{Spec: running("muster.internal/blog/web:1")}, "spec.nodeName=n2")
	mirror := metav1.ObjectMeta{Annotations: map[string]string{corev1.MirrorPodAnnotationKey: "1"}}
	put("pods", "mirror", &corev1.Pod{ObjectMeta: mirror, Spec: running("muster.internal/blog/web:1")}, "spec.nodeName=n1")
	for name, verb := range map[string]string{"editor": "create", "viewer": "get"} {
		meta := metav1.ObjectMeta{Namespace: "shop", Name: name}
		rule := rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{verb}}
		put("roles."+rbacv1.GroupName, name, &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{rule}})
		put("rolebindings."+rbacv1.GroupName, name, &rbacv1.RoleBinding{
			ObjectMeta: meta,
			Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: name}},
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: name},
		})
	}
	for _, c := range []struct {
		user  access.User
		owner string
		want  bool
	}{
		{node, "shop", true},
		{node, "original", true},
		{node, "blog", false},
		{node, "default", false},
		{access.User{Name: "editor"}, "shop", true},
		{access.User{Name: "editor"}, "original", false},
		{access.User{Name: "viewer"}, "shop", false},
	} {
		if got := auth.NewAuthorizer(store).UsesImagesOf(c.user, c.owner); got != c.want {
			t.Errorf("%s uses the images of %s: %t, want %t", c.user.Name, c.owner, got, c.want)
		}
	}
}
