package diagnosis_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func noticesOf(c *cluster, backups *backupv1.GetStatusResponse) *viewv1.WatchProblemsResponse {
	found := new(diagnosis.Finder).Find(c, &viewv1.GetControlPlaneResponse{Backups: backups}, now)
	return &viewv1.WatchProblemsResponse{Problems: found.GetNotices()}
}

func writer(spec, mount string) string {
	return fmt.Sprintf(`apps/v1 Deployment shop/db spec: {%s template: {spec: {%s containers: [{volumeMounts: [{name: v, %s}]}]}}}`, spec, claims, mount)
}

func claimWith(mode string) string {
	return "v1 PersistentVolumeClaim shop/data spec: {accessModes: [" + mode + "]}, status: {phase: Bound}"
}

func orphansOnNode(handles string) string {
	return `storage.k8s.io/v1 CSIStorageCapacity kube-system/local-n2 meta: {annotations: {muster.io/orphans: '{"dir":"/v","handles":[` + handles + `]}'}}`
}

func TestNotices(t *testing.T) {
	once := claimWith("ReadWriteOnce")
	for name, c := range map[string]struct{ objects, want list }{
		"rolling update":   {list{once, writer("", "")}, list{"UNSPECIFIED TwoWriters deployments.apps/db … PVC data… | kubectl patch deployment/db -n shop"}},
		"Recreate":         {list{once, writer("strategy: {type: Recreate},", "")}, nil},
		"always shared":    {list{once, writer("replicas: 2,", "")}, nil},
		"stopped":          {list{once, writer("replicas: 0,", "")}, nil},
		"read-only":        {list{once, writer("", "readOnly: true")}, nil},
		"one pod":          {list{claimWith("ReadWriteOncePod"), writer("", "")}, nil},
		"meant for many":   {list{claimWith("ReadWriteMany"), writer("", "")}, nil},
		"orphans":          {list{node("n2", nodeUp), orphansOnNode(`"a","b"`)}, list{"UNSPECIFIED OrphanedData nodes/n2 [] | Node n2 has 2 orphaned volumes"}},
		"only second copy": {list{node("n2", nodeUp), orphansOnNode(`"pv1"`), restoredVolume("n1", false)}, nil},
	} {
		t.Run(name, func(t *testing.T) { expect(t, noticesOf(parse(t, c.objects...), nil), c.want...) })
	}
}

func TestRecoveryKeyNotice(t *testing.T) {
	status := func(location string, files ...*backupv1.File) *backupv1.GetStatusResponse {
		return &backupv1.GetStatusResponse{Places: []*backupv1.Place{{Location: location, Files: files}}}
	}
	const notice = "UNSPECIFIED RecoveryKeyNotFetched"
	expect(t, noticesOf(parse(t), status("s3://b")))
	expect(t, noticesOf(parse(t), status("/backups", &backupv1.File{})))
	expect(t, noticesOf(parse(t), status("s3://b", &backupv1.File{})), notice)
	withVolumes := status("/backups", &backupv1.File{Volumes: 1})
	expect(t, noticesOf(parse(t), withVolumes), notice)
	withVolumes.KeyFetched = timestamppb.New(now)
	expect(t, noticesOf(parse(t), withVolumes))
}

func TestNoticeIsQuiet(t *testing.T) {
	c := parse(t, node("n2", nodeUp), orphansOnNode(`"a"`))
	found := new(diagnosis.Finder).Find(c, nil, now)
	if alerts := new(diagnosis.Finder).Report(c, nil, now).Problems; found.GetTotal() != 0 || len(alerts) != 0 {
		t.Errorf("the notice counts as a problem: %v, %v", found, alerts)
	}
	id := found.GetNotices()[0].GetId()
	c.dismissed = map[diagnosis.Dismissal]bool{{Namespace: "tenant", ID: id}: true}
	expect(t, noticesOf(c, nil), "UNSPECIFIED OrphanedData")
	c.dismissed = map[diagnosis.Dismissal]bool{{ID: id}: true}
	expect(t, noticesOf(c, nil))

	another := parse(t, node("n2", nodeUp), orphansOnNode(`"a","b"`))
	another.dismissed = c.dismissed
	expect(t, noticesOf(another, nil), "UNSPECIFIED OrphanedData")
}
