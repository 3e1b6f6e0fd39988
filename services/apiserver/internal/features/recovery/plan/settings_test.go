package plan_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func TestBackupDestinationReturnsOnlyWithItsCredentials(t *testing.T) {
	stored := func(kind, data string) *plan.Object {
		o := object(kind+"/"+settings.Name, "data: {"+data+"}")
		o.SetNamespace(settings.Namespace)
		return o
	}
	const credentials, rejected = "backup-s3-credentials-file: ''", "error: the history does not have the credentials…"
	for name, c := range map[string]struct {
		before, after, secret string
		secretChanged         bool
		want                  []string
	}{
		"another bucket":   {"backup-to: 's3://a'", "backup-to: 's3://b'", credentials, true, lines(rejected)},
		"another endpoint": {"backup-s3-endpoint: a", "backup-s3-endpoint: b", credentials, true, lines(rejected)},
		"unset":            {"backup-to: 's3://a', backup-keep: '1'", "backup-keep: '1'", credentials, true, lines(rejected)},
		"same credentials": {"backup-to: 's3://a'", "backup-to: 's3://b'", credentials, false, lines("update configmap/…")},
		"from a directory": {"backup-to: /mnt", "backup-to: 's3://b'", "", true, lines("update configmap/…", "note secret/…")},
	} {
		t.Run(name, func(t *testing.T) {
			configMap := plan.Delta{Before: stored("ConfigMap", c.before), After: stored("ConfigMap", c.after)}
			secret := plan.Delta{Before: stored("Secret", c.secret), After: stored("Secret", c.secret), SecretChanged: c.secretChanged}
			w := world{history: []plan.Delta{configMap}, live: objects{configMap.After, secret.After}}
			change := w.change(0)
			change.Objects = []plan.Delta{configMap, secret}
			check(t, w.format(plan.New(plan.Request{Change: change}, w)), c.want...)
		})
	}
}
