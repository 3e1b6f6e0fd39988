package lostvolume

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// lost returns a volume with copies of the given ages. An age of 0 means that there is no such copy.
func lost(name, group string, standby, backup time.Duration) volume {
	v := volume{pv: &corev1.PersistentVolume{}, claim: &corev1.PersistentVolumeClaim{}}
	v.claim.Namespace, v.claim.Name = "shop", name
	localvolume.SetPlacement(v.pv, localvolume.Placement{Group: group, Standby: "other"})
	if standby > 0 {
		v.standby = time.Now().Add(-standby)
	}
	if backup > 0 {
		v.backup = &recoveryv1.Point{Time: timestamppb.New(time.Now().Add(-backup))}
	}
	return v
}

func TestBackupIsPreferredToAnOlderStandbyOfABusyVolume(t *testing.T) {
	plan := Plan{lost("idle", "", 3*time.Minute, time.Minute), lost("busy", "", 3*time.Minute, time.Minute)}
	plan[1].pv.Annotations[localvolume.AnnotationLengthened] = "4m"
	plan.keepOneSource()
	for i, want := range []string{"from its standby", "newest backup"} {
		if got := plan.Describe()[i]; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSources(t *testing.T) {
	plan := Plan{
		lost("current", "", time.Minute, time.Hour), lost("stale", "", 48*time.Hour, time.Hour),
		lost("grouped", "g", time.Minute, time.Hour), lost("incomplete", "g", 0, 0),
	}
	plan.keepOneSource()
	for i, want := range []string{"from its standby", "newest backup", "newest backup", "is lost"} {
		if got := plan.Describe()[i]; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if err := plan.Check(); err == nil || !strings.Contains(err.Error(), ": shop/incomplete.") {
		t.Errorf("got %v", err)
	}
	if err := plan[:3].Check(); err != nil {
		t.Error(err)
	}
}

func TestBackupServers(t *testing.T) {
	place := func(server string, age time.Duration, volumes uint32) *backupv1.Place {
		return &backupv1.Place{Servers: []string{server}, Files: []*backupv1.File{{Taken: timestamppb.New(time.Now().Add(-age)), Volumes: volumes}}}
	}
	places := []*backupv1.Place{place("new", 0, 0), place("dead", time.Minute, 1), place("recent", time.Hour, 1), place("old", 2*time.Hour, 1)}
	isHealthy := func(server string) bool { return server != "dead" }
	if got := strings.Join(BackupServers(places, isHealthy), " "); got != "recent" {
		t.Errorf("got %q", got)
	}
	if got := BackupServers(places[3:], isHealthy); got != nil {
		t.Errorf("with one destination: got %q", got)
	}
}
