package journal_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/confidential"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const gitRunner = "system:serviceaccount:default:muster-git-site"

func asUser(t *testing.T, name string) context.Context {
	return access.WithUser(t.Context(), access.User{Name: name, Groups: []string{pki.GroupAdmins}})
}

func TestRecordsTheCommitOfARunner(t *testing.T) {
	git := clientinfo.Git{Namespace: "default", Source: "site", Commit: strings.Repeat("a", 40), ImageUpdate: true}
	for _, tc := range []struct {
		user string
		want *historyv1.GitOrigin
	}{
		{gitRunner, &historyv1.GitOrigin{Source: "default/site", Commit: git.Commit, ImageUpdate: true}},
		{"bob", nil},
		{"system:serviceaccount:default-2:muster-git-site", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{t: t}
			c.objects, c.replica = objectstest.NewOver(t, objectstest.NewReplica())
			c.builtIn = c.objects.Kinds()
			ctx := clientinfo.With(asUser(t, tc.user), clientinfo.Info{Git: git})
			m := configMap("default", "a", "")
			c.create(ctx, m)
			c.delete(ctx, c.target(m))
			for _, change := range c.add().expect(admin, t, &request{Name: "a"}, "CREATE ConfigMap a", "DELETE ConfigMap a").Changes {
				if change.User != tc.user || !proto.Equal(change.Git, tc.want) {
					t.Errorf("%s: %v", tc.user, change)
				}
			}
		})
	}
}

func TestOnlyARunnersOwnStatusIsNotRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		own, other := configMap("default", gitstatus.StatusName("site"), ""), configMap("default", gitstatus.StatusName("other"), "")
		tags := configMap("default", "tags", "")
		tags.Labels = map[string]string{composemeta.FollowedTagsLabel: "site"}
		c.create(admin, tags)
		c.patch(asUser(t, gitRunner), c.target(tags), "", `{"data":{"key":"1"}}`)
		c.create(admin, own)
		c.create(admin, other)
		c.patch(asUser(t, gitRunner), c.target(own), "", `{"data":{"key":"1"}}`)
		c.patch(asUser(t, gitRunner), c.target(other), "", `{"data":{"key":"1"}}`)
		c.patch(asUser(t, "bob"), c.target(own), "", `{"data":{"key":"2"}}`)
		s := c.add()
		s.expect(admin, t, &request{User: gitRunner, IncludeControllers: true}, "UPDATE ConfigMap "+other.Name)
		s.expect(admin, t, &request{User: "bob"}, "UPDATE ConfigMap "+own.Name)
	})
}

func TestARunnersRoutineIsListedOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		ctx := clientinfo.With(asUser(t, gitRunner), clientinfo.Info{Git: clientinfo.Git{Namespace: "default", Source: "site"}})
		inventory := configMap("default", "a", "")
		inventory.Labels = map[string]string{inventorymeta.FormatLabel: "1"}
		c.create(ctx, inventory)
		c.patch(ctx, c.target(inventory), "", `{"data":{"key":"1"}}`)
		pull := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "web"}}}}
		pull.Namespace, pull.Name = "default", "a"
		pull.Labels = map[string]string{composemeta.ManagedByLabel: composemeta.Manager}
		c.create(ctx, pull)
		s := c.add()
		s.expect(admin, t, &request{Name: "a"}, "CREATE ConfigMap a")
		s.expect(admin, t, &request{Name: "a", IncludeControllers: true}, "CREATE ConfigMap a", "UPDATE ConfigMap a", "CREATE Pod a")
	})
}

func TestConfidentialObjectsAreRecordedWithoutContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		m := configMap("default", "a", "hunter2")
		m.Annotations = map[string]string{confidential.Annotation: "true", "note": "hunter2"}
		c.create(admin, m)
		c.patch(admin, c.target(m), "", `{"metadata":{"annotations":null},"data":{"key":"public"}}`)
		changes := c.add().expect(admin, t, &request{Name: "a", WithObjects: true}, "CREATE ConfigMap a", "UPDATE ConfigMap a").Changes
		for _, change := range changes {
			e := change.Entries[0]
			if strings.Contains(string(e.Before)+string(e.After), "hunter2") || !strings.Contains(string(e.After), confidential.Annotation) {
				t.Errorf("%v: from %s to %s", e.Action, e.Before, e.After)
			}
		}
	})
}
