package kept_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/kept"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

const day = 24 * time.Hour

type leader struct{ *objectstest.Replica }

func (leader) IsLeader() bool { return true }

type cluster struct {
	t       *testing.T
	replica leader
	secrets *kept.Secrets
}

func run(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, replica: leader{objectstest.NewReplica()}}
		c.secrets = &kept.Secrets{
			Replica: c.replica, Authorizer: auth.NewAuthorizer(c.replica.Store()), Logger: slog.New(slog.DiscardHandler),
			Audit: func(context.Context, audit.Call) func(error) { return func(error) {} },
		}
		go func() { _ = c.secrets.Run(t.Context()) }()
		test(c)
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) apply(tx *storev1.Transaction) {
	_, err := c.replica.Apply(c.t.Context(), tx)
	c.check(err)
}

func (c *cluster) put(resource string, obj registry.Object) *state.Entry {
	value, err := obj.Marshal()
	c.check(err)
	key := &storev1.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()}
	c.apply(&storev1.Transaction{Operations: []*storev1.Operation{{Key: key, Action: storev1.Action_ACTION_PUT, Value: value}}})
	e, _ := c.replica.Store().View().Get(state.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()})
	return e
}

// remove stores an object, and deletes it as the object service does.
func (c *cluster) remove(resource string, obj registry.Object) {
	e := c.put(resource, obj)
	d := &transaction.Draft{View: c.replica.Store().View()}
	_, err := d.Remove(e)
	c.check(err)
	kept.Witness{}.Removed(d, e, obj, time.Now())
	c.apply(d.Transaction(nil))
}

func meta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(namespace + "-" + name)}
}

func (c *cluster) addVolume(namespace, name, trashDays string) *corev1.PersistentVolumeClaim {
	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: meta(namespace, name)}
	pv := volumebinding.NewLocal(pvc, &storagev1.StorageClass{}, "n1")
	pv.Annotations[localvolume.AnnotationTrashDays] = trashDays
	pvc.Spec.VolumeName = pv.Name
	c.put("persistentvolumes", pv)
	c.put("persistentvolumeclaims", pvc)
	return pvc
}

func (c *cluster) removeSecret(namespace, name string, size int) *corev1.Secret {
	secret := &corev1.Secret{ObjectMeta: meta(namespace, name), Data: map[string][]byte{"password": make([]byte, size)}}
	c.remove("secrets", secret)
	return secret
}

func (c *cluster) wait(d time.Duration) {
	synctest.Sleep(d)
	c.apply(&storev1.Transaction{Expire: &storev1.Expire{UntilUnix: time.Now().Unix(), Limit: 1000}})
}

func (c *cluster) expect(secret *corev1.Secret, want bool) {
	c.t.Helper()
	got, err := c.secrets.Deleted(objectstest.As(pki.AdminIdentity()), secret)
	if err != nil || (got != nil) != want {
		c.t.Errorf("%s/%s is kept: %t (%v), want %t", secret.Namespace, secret.Name, got != nil, err, want)
	}
}

func TestASecretLastsOnlyWithData(t *testing.T) {
	run(t, func(c *cluster) {
		pvc := c.addVolume("shop", "data", "")
		early := c.removeSecret("shop", "early", 1)
		c.expect(early, true)
		c.wait(11 * time.Minute)
		c.expect(early, false)

		before := c.removeSecret("shop", "before", 1)
		c.wait(9 * time.Minute)
		c.remove("persistentvolumeclaims", pvc)
		c.wait(9 * time.Minute)
		after := c.removeSecret("shop", "after", 1)
		c.wait(2 * time.Minute)
		late := c.removeSecret("shop", "late", 1)
		c.wait(6 * day)
		c.expect(before, true)
		c.expect(after, true)
		c.expect(late, false)

		c.wait(day + time.Hour)
		c.expect(before, false)
		c.expect(after, false)
	})
}

func TestWhichDeletionsKeepASecret(t *testing.T) {
	mounts := corev1.PodSpec{Volumes: []corev1.Volume{{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-db-0"}}}}
	templates := appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: meta("", "data")}}}
	controlled := meta("shop", "db-0")
	controlled.OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Controller: new(true)}}
	for name, tc := range map[string]struct {
		deleted registry.Object
		want    bool
	}{
		"StatefulSet":         {&appsv1.StatefulSet{ObjectMeta: meta("shop", "db"), Spec: templates}, true},
		"another StatefulSet": {&appsv1.StatefulSet{ObjectMeta: meta("shop", "web"), Spec: templates}, false},
		"Deployment":          {&appsv1.Deployment{ObjectMeta: meta("shop", "db"), Spec: appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: mounts}}}, true},
		"without a volume":    {&appsv1.Deployment{ObjectMeta: meta("shop", "db")}, false},
		"bare pod":            {&corev1.Pod{ObjectMeta: meta("shop", "db"), Spec: mounts}, true},
		"controlled pod":      {&corev1.Pod{ObjectMeta: controlled, Spec: mounts}, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(c *cluster) {
				c.addVolume("shop", "data-db-0", "30")
				secret := c.removeSecret("shop", "db", 1)
				c.remove("workloads", tc.deleted)
				c.wait(29 * day)
				c.expect(secret, tc.want)
			})
		})
	}
}

func TestNothingIsKept(t *testing.T) {
	run(t, func(c *cluster) {
		c.addVolume("other", "data", "")
		c.expect(c.removeSecret("shop", "without-volumes", 1), false)
		c.remove("persistentvolumeclaims", c.addVolume("shop", "data", "0"))
		c.expect(c.removeSecret("shop", "without-trash", 1), false)
	})
}

func TestLimits(t *testing.T) {
	const size = 1000 << 10
	run(t, func(c *cluster) {
		c.remove("persistentvolumeclaims", c.addVolume("shop", "data", ""))
		password := c.removeSecret("shop", "password", 1)
		c.wait(time.Hour)
		var lone []*corev1.Secret
		for i := range 9 {
			lone = append(lone, c.removeSecret("shop", fmt.Sprint(i), size))
		}
		c.wait(time.Minute)
		c.expect(lone[0], false)
		c.expect(lone[1], true)
		c.expect(password, true)

		c.wait(time.Hour)
		var large []*corev1.Secret
		for i := range 5 * 8 {
			namespace := fmt.Sprint("large", i%5)
			c.remove("persistentvolumeclaims", c.addVolume(namespace, "data", ""))
			large = append(large, c.removeSecret(namespace, fmt.Sprint(i), size))
		}
		c.wait(time.Hour)
		c.expect(password, true)
		c.expect(large[0], false)
		c.expect(large[len(large)-1], true)
	})
}

func TestErasure(t *testing.T) {
	run(t, func(c *cluster) {
		first := c.addVolume("shop", "first", "")
		c.remove("persistentvolumeclaims", first)
		ofFirst := c.removeSecret("shop", "a", 1)
		c.wait(time.Hour)
		c.remove("persistentvolumeclaims", c.addVolume("shop", "second", ""))
		b := c.removeSecret("shop", "b", 1)
		last := c.removeSecret("shop", "c", 1)

		entry := &trashv1.Entry{Reason: trashv1.Reason_REASON_CAPTURED, Claim: &trashv1.Claim{Namespace: "shop", Uid: string(first.UID)}}
		c.check(c.secrets.Purge(c.t.Context(), entry))
		c.expect(ofFirst, true)
		entry.Reason = trashv1.Reason_REASON_DELETED
		c.check(c.secrets.Purge(c.t.Context(), entry))
		c.expect(ofFirst, false)

		c.check(c.secrets.Forget(c.t.Context(), "shop", "configmaps", "b", 0))
		c.check(c.secrets.Forget(c.t.Context(), "shop", "namespaces", "shop", c.replica.Store().Revision()+1))
		c.expect(b, true)
		c.check(c.secrets.Forget(c.t.Context(), "shop", "secrets", "b", 0))
		c.expect(b, false)
		c.expect(last, true)
		c.check(c.secrets.Forget(c.t.Context(), "shop", "namespaces", "shop", 0))
		c.expect(last, false)
	})
}

func TestOnlyTheSameNamespaceOwnsASecret(t *testing.T) {
	run(t, func(c *cluster) {
		ann := access.WithUser(c.t.Context(), access.User{Name: "ann"})
		namespace := &corev1.Namespace{ObjectMeta: meta("", "shop")}
		c.put("namespaces", namespace)
		c.addVolume("shop", "data", "")
		secret := c.removeSecret("shop", "db", 1)
		if _, err := c.secrets.Deleted(ann, secret); !apierrors.IsForbidden(err) {
			t.Errorf("without a role: %v", err)
		}
		c.put("roles.rbac.authorization.k8s.io", &rbacv1.Role{ObjectMeta: meta("shop", "reader"), Rules: []rbacv1.PolicyRule{
			{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: []string{"db"}},
		}})
		c.put("rolebindings.rbac.authorization.k8s.io", &rbacv1.RoleBinding{
			ObjectMeta: meta("shop", "ann"), RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "reader"}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "ann"}},
		})
		if got, err := c.secrets.Deleted(ann, secret); got == nil {
			t.Errorf("with a role: %v", err)
		}
		c.remove("namespaces", namespace)
		c.put("namespaces", namespace)
		if _, err := c.secrets.Deleted(ann, secret); !apierrors.IsForbidden(err) {
			t.Errorf("in a later namespace: %v", err)
		}
		c.expect(secret, true)
	})
}
