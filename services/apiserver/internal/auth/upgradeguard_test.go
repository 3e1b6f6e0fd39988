package auth_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

func TestOnlyAdministratorsChangeUpgradeState(t *testing.T) {
	board := func(change func(*corev1.ConfigMap)) *corev1.ConfigMap {
		c := &corev1.ConfigMap{
			Namespace: upgrading.Namespace, Name: upgrading.Name,
			Data: map[string]string{upgrading.Unfinished: "the upgrade is stopped"},
		}
		change(c)
		return c
	}
	n1 := func(key, value string) *corev1.Node {
		return &corev1.Node{Name: "n1", Annotations: map[string]string{key: value}}
	}
	held, released := board(func(*corev1.ConfigMap) {}), board(func(c *corev1.ConfigMap) { c.Data = nil })
	bare, handed, reported := n1("other", "x"), n1(upgrading.OrderAnnotation, "x"), n1(upgrading.ReportAnnotation, "x")
	for name, test := range map[string]struct {
		user     access.User
		verb     string
		old, obj metav1.Object
		want     bool
	}{
		"an administrator":       {admin, "update", held, released, true},
		"a server":               {access.User{Name: "s1", Groups: []string{pki.GroupServers}}, "delete", held, nil, true},
		"the level is released":  {nobody, "patch", held, released, false},
		"the controller manager": {manager, "delete", held, nil, false},
		"it is made":             {nobody, "create", nil, held, false},
		"it is frozen":           {nobody, "update", held, board(func(c *corev1.ConfigMap) { c.Immutable = new(true) }), false},
		"a key is taken":         {nobody, "update", held, board(func(c *corev1.ConfigMap) { c.BinaryData = map[string][]byte{upgrading.Finished: {1}} }), false},
		"it is labelled":         {nobody, "patch", held, board(func(c *corev1.ConfigMap) { c.Labels = map[string]string{"a": "b"} }), true},
		"not known yet":          {nobody, "patch", held, nil, true},
		"another name":           {nobody, "create", nil, board(func(c *corev1.ConfigMap) { c.Name = "other" }), true},
		"another namespace":      {nobody, "delete", board(func(c *corev1.ConfigMap) { c.Namespace = "default" }), nil, true},
		"a turn is given":        {nobody, "patch", bare, handed, false},
		"by an administrator":    {admin, "patch", bare, handed, true},
		"a Node brings a report": {nobody, "create", nil, reported, false},
		"a report is changed":    {manager, "update", reported, n1(upgrading.ReportAnnotation, "y"), false},
		"by its node":            {node, "patch", bare, reported, true},
		"a turn stays":           {manager, "update", handed, handed, true},
		"a turn is dropped":      {nobody, "update", handed, bare, true},
	} {
		err := authorizer().AuthorizeChange(auth.Request{User: test.user, Verb: test.verb}, test.old, test.obj)
		if (err == nil) != test.want || (err != nil && !apierrors.IsForbidden(err)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
