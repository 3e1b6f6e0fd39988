package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestStandbyProblems(t *testing.T) {
	const (
		assigned = `muster.io/standby: "true", muster.io/placement: '{"standby":"n2"}'`
		optional = `muster.io/placement: '{"standby":"n2","optional":true}'`
		up       = `v1 Node /n1 meta: {labels: {kubernetes.io/hostname: n1}}, status: {conditions: [{type: Ready, status: "True"}]}`
		down     = `v1 Node /n1 meta: {labels: {kubernetes.io/hostname: n1}}, status: {conditions: [{type: Ready, status: Unknown, lastTransitionTime: @1m}]}`
		promote  = "FAILING VolumeAwaitsPromotion persistentvolumeclaims/data…11:58:00 UTC. | muster volume promote data -n shop"
	)
	for name, c := range map[string]struct {
		annotations, age, node string
		want                   []string
	}{
		"no standby requested": {"", "", up, nil},
		"current":              {assigned, "4m", up, nil},
		"long interval":        {assigned + ", muster.io/standby-interval: 1h", "70m", up, nil},
		"stale":                {assigned, "6m", up, []string{"DEGRADED StandbyStale persistentvolumeclaims/data…on node n2 is from 2030-01-10 11:54:00 UTC"}},
		"no first copy":        {assigned, "", up, []string{"DEGRADED StandbyMissing …has not finished"}},
		"failed disk":          {assigned, "DiskFailed", up, []string{"DEGRADED StandbyMissing …Node n2 has a failed disk."}},
		"no node":              {`muster.io/standby: "true", muster.io/placement: '{"problem":"node n2 is cordoned"}'`, "", up, []string{"DEGRADED StandbyMissing …n2 is cordoned"}},
		"data is lost":         {assigned + ", muster.io/data-lost: gone", "2m", up, []string{"FAILING VolumeDataLost …| muster volume promote data -n shop"}},
		"only data is lost":    {"muster.io/data-lost: gone", "", up, []string{"FAILING VolumeDataLost …| muster restore pvc/data -n shop --list"}},
		"disk has failed": {assigned + ", muster.io/data-lost: gone", "2m", node("n1", nodeUp+`, {type: DiskFailed, status: "True", reason: DiskHung}`),
			[]string{"FAILING DiskFailed nodes/n1 [PersistentVolumeClaim/data]"}},
		"node is down":           {assigned, "2m", down, []string{"FAILING NodeNotReady", promote}},
		"optional, node is down": {optional, "2m", down, []string{"FAILING NodeNotReady …`muster volume promote`"}},
		"optional, node is gone": {optional, "2m", node("n2", `{type: Ready, status: "True"}`), []string{promote}},
		"standby's node is down": {assigned, "6m", up + "\n" + node("n2", nodeDown), []string{"FAILING NodeNotReady nodes/n2 [PersistentVolumeClaim/data]"}},
		"node is deleted":        {assigned, "2m", node("n2", `{type: Ready, status: "True"}`), []string{promote}},
	} {
		t.Run(name, func(t *testing.T) {
			condition := ""
			if c.age == "DiskFailed" {
				condition = `{type: muster.io/Standby, status: "False", reason: DiskFailed, message: Node n2 has a failed disk}`
			} else if c.age != "" {
				condition = `{type: muster.io/Standby, status: "True", lastProbeTime: @` + c.age + `}`
			}
			source := parse(t, append(strings.Split(c.node, "\n"), `v1 PersistentVolumeClaim shop/data spec: {volumeName: pv}, status: {phase: Bound, conditions: [`+condition+`]}`,
				fmt.Sprintf(`v1 PersistentVolume /pv meta: {annotations: {%s}}, status: {phase: Bound}, spec: {claimRef: {namespace: shop, name: data},
					csi: {driver: local.muster.io, volumeHandle: pv},
					nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n1]}]}]}}}`, c.annotations))...)
			expect(t, (&diagnosis.Finder{}).Find(source, nil, now), c.want...)
			expect(t, (&diagnosis.Finder{Namespace: "other"}).Find(source, nil, now))
		})
	}
}

func TestReleasedVolumeWithOnlyItsStandby(t *testing.T) {
	source := parse(t, node("n2", `{type: Ready, status: "True"}`),
		`v1 PersistentVolume /pv meta: {annotations: {muster.io/placement: '{"standby":"n2"}'}}, status: {phase: Released},
			spec: {csi: {driver: local.muster.io, volumeHandle: pv},
			nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n1]}]}]}}}`)
	expect(t, (&diagnosis.Finder{}).Find(source, nil, now), "DEGRADED VolumeAwaitsPromotion …| muster volume promote pv/pv")
}

func TestFailedVolumeBackupNamesOnlyVisiblePVCs(t *testing.T) {
	status := &viewv1.GetControlPlaneResponse{Backups: &backupv1.GetStatusResponse{
		Places: []*backupv1.Place{{Name: "s3://b", Problem: "the last backup lacks current volume data"}},
		Volumes: []*backupv1.Volume{
			{Namespace: "shop", Claim: "data", State: backupv1.VolumeState_VOLUME_STATE_FAILED},
			{Namespace: "shop", Claim: "saved", State: backupv1.VolumeState_VOLUME_STATE_PROTECTED},
			{Namespace: "other", Claim: "hidden", State: backupv1.VolumeState_VOLUME_STATE_FAILED},
		},
	}}
	source := parse(t)
	source.only = "shop"
	expect(t, (&diagnosis.Finder{}).Find(source, status, now), "DEGRADED BackupFailing / [PersistentVolumeClaim/data]")
}

func TestFailedVolumeBackupNamesOnlyItsDestination(t *testing.T) {
	const failed = backupv1.VolumeState_VOLUME_STATE_FAILED
	status := &viewv1.GetControlPlaneResponse{Backups: &backupv1.GetStatusResponse{
		Places: []*backupv1.Place{{Name: "s3://a"}, {Name: "s3://b", Problem: "the last backup lacks current volume data"}},
		Volumes: []*backupv1.Volume{
			{Namespace: "shop", Claim: "both", State: failed, Reason: "s3://a: denied", FailedPlaces: []string{"s3://a", "s3://b"}},
			{Namespace: "shop", Claim: "other", State: failed, Reason: reworded, FailedPlaces: []string{"s3://a"}},
		},
	}}
	expect(t, new(diagnosis.Finder).Find(parse(t), status, now), "DEGRADED BackupFailing / [PersistentVolumeClaim/both]")
}

func TestStaleStandbyWithoutAccessToVolumes(t *testing.T) {
	source := parse(t, `v1 PersistentVolumeClaim shop/data meta: {annotations: {muster.io/standby: "true"}},
		status: {phase: Bound, conditions: [{type: muster.io/Standby, status: "True", lastProbeTime: @6m}]}`)
	source.only = "shop"
	expect(t, new(diagnosis.Finder).Find(source, nil, now), "DEGRADED StandbyStale persistentvolumeclaims/data")
}
