package diagnosis_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/internal/model/level"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestSettingProblems(t *testing.T) {
	const share = `{"flags":{"backup-to":"/mnt"}}`
	records := func(first, other, second string) string {
		return fmt.Sprintf(`v1 ConfigMap kube-system/muster-server-settings data: {server.s1: %q, server.%s: %q}`, first, other, second)
	}
	set := `v1 ConfigMap kube-system/muster-settings data: {backup-to: /nas}`
	raft := &clusterv1.ListMembersResponse{Level: level.Floor, Members: []*clusterv1.Member{{Id: "s1"}, {Id: "s2"}}}
	for name, c := range map[string]struct {
		objects, denied, want []string
		notices               int
	}{
		"equal":          {objects: []string{records(share, "s2", share)}},
		"removed server": {objects: []string{records(share, "s3", "{}")}},
		"no permission":  {objects: []string{records(share, "s2", "{}")}, denied: []string{"configmaps"}},
		"overridden":     {objects: []string{records(share, "s2", "{}"), set}, notices: 1},
		"destination":    {objects: []string{records(`{"failures":{"backup-to":"no credentials"}}`, "s2", "{}")}},
		"different": {objects: []string{records(share, "s2", "{}")},
			want: []string{`DEGRADED SettingsDiffer …backup-to differs between the servers | The setting is "/mnt" on s1; not set on s2.…`}},
		"failure": {objects: []string{records(`{"failures":{"dashboard-port":"port 80 is in use"}}`, "s2", "{}")},
			want: []string{"DEGRADED SettingFailed …Server s1 cannot apply the setting dashboard-port | Port 80 is in use."}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.denied = c.denied
			found := new(diagnosis.Finder).Find(source, &viewv1.GetControlPlaneResponse{Raft: raft}, now)
			expect(t, found, c.want...)
			if len(found.GetNotices()) != c.notices {
				t.Errorf("got the notices %v, want %d", found.GetNotices(), c.notices)
			}
		})
	}
}
