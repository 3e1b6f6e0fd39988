package journal_test

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
)

func TestApplicationRecordsAreNoChangesOfUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		name := application.ID{Kind: application.Compose, Name: "blog"}.RecordName()
		labels := map[string]string{application.Label: string(application.Compose)}
		record := configMap("default", name, "")
		record.Labels = labels
		contents := &corev1.Secret{ObjectMeta: *record.ObjectMeta.DeepCopy()}
		labelled := configMap("default", "settings", "")
		labelled.Labels = labels
		bob := asUser(t, "bob")
		c.create(bob, record)
		c.create(bob, contents)
		c.create(bob, labelled)
		c.patch(bob, c.target(record), "", `{"data":{"key":"1"}}`)
		c.patch(bob, c.target(contents), "", `{"data":{"key":"MQ=="}}`)
		c.delete(bob, c.target(record))
		s := c.add()
		s.expect(admin, t, &request{User: "bob"}, "CREATE ConfigMap settings")
		s.expect(admin, t, &request{Name: name, IncludeControllers: true}, "CREATE ConfigMap "+name, "CREATE Secret "+name, "DELETE ConfigMap "+name)
	})
}
