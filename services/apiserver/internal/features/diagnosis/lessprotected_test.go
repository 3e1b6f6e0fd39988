package diagnosis_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestLessProtectedVolumesAreNamed(t *testing.T) {
	const (
		optional  = `muster.io/placement: '{"standby":"n2","optional":true}'`
		local     = "local.muster.io"
		noStandby = "UNSPECIFIED NoCurrentStandby …1 volume would lose more than a minute…shop/data: "
		noBackup  = "UNSPECIFIED NoHourlyBackup …1 volume would lose more than an hour…shop/data: "
	)
	copied := func(age string) string {
		return `{type: muster.io/Standby, status: "True", lastProbeTime: @` + age + `}`
	}
	every := func(d time.Duration) *backupv1.GetStatusResponse {
		return &backupv1.GetStatusResponse{Places: []*backupv1.Place{{Every: durationpb.New(d)}}}
	}
	hourly := every(time.Hour)
	for name, c := range map[string]struct {
		driver, annotations, condition string
		backups                        *backupv1.GetStatusResponse
		want                           list
	}{
		"protected":     {local, optional, copied("1m"), hourly, nil},
		"one machine":   {local, "", "", hourly, list{noStandby + "Only one node has the data."}},
		"no node fits":  {local, `muster.io/placement: '{"problem":"node n2 is cordoned"}'`, "", hourly, list{noStandby + "Node n2 is cordoned."}},
		"a full disk":   {local, optional, `{type: muster.io/Standby, status: "False", reason: DiskFull, message: n2 is full}`, hourly, list{noStandby + "n2 is full."}},
		"stale":         {local, optional, copied("6m"), hourly, list{noStandby + "…not been updated since 2030-01-10 11:54:00"}},
		"lengthened":    {local, optional + ", muster.io/standby-lengthened: 7m0s", copied("6m"), hourly, list{noStandby + "…only every 7m"}},
		"declined":      {local, `muster.io/standby: "false"`, "", hourly, nil},
		"excluded":      {local, `muster.io/backup: "false"`, "", &backupv1.GetStatusResponse{VolumesInactive: "none"}, nil},
		"no backups":    {local, optional, copied("1m"), &backupv1.GetStatusResponse{VolumesInactive: "none"}, list{noBackup + "…(none)"}},
		"rare backups":  {local, optional, copied("1m"), every(12 * time.Hour), list{noBackup + "…only every 12h"}},
		"too busy":      {local, optional, copied("1m"), &backupv1.GetStatusResponse{Volumes: []*backupv1.Volume{{Name: "pv", Unpaused: true}}}, list{noBackup + "…too busy"}},
		"only manual":   {local, optional, copied("1m"), every(0), list{noBackup + "No backups are scheduled"}},
		"other storage": {"csi.example.com", "", "", hourly, list{noBackup + "Backups include only local volumes"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, `v1 Node /n1 meta: {labels: {kubernetes.io/hostname: n1}}, status: {conditions: [{type: Ready, status: "True"}]}`,
				`v1 PersistentVolumeClaim shop/data spec: {volumeName: pv}, status: {phase: Bound, conditions: [`+c.condition+`]}`,
				fmt.Sprintf(`v1 PersistentVolume /pv meta: {annotations: {%s}}, status: {phase: Bound}, spec: {claimRef: {namespace: shop, name: data},
					csi: {driver: %s, volumeHandle: pv},
					nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n1]}]}]}}}`,
					c.annotations, c.driver))
			expect(t, noticesOf(source, c.backups), c.want...)
			expect(t, new(diagnosis.Finder).Find(source, nil, now))
			if notices := (&diagnosis.Finder{Namespace: "other"}).Find(source, nil, now).GetNotices(); len(notices) > 0 {
				t.Errorf("another namespace has the notices %v", notices)
			}
		})
	}
}
