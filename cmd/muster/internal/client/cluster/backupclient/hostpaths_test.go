package backupclient_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func TestStatusNamesEachHostPathUnderItsRisk(t *testing.T) {
	paths := []*backupv1.Volume{
		{Name: "one:/srv/db", State: backupv1.VolumeState_VOLUME_STATE_PROTECTED, Workloads: []string{"shop/db", "shop/dump"}},
		{Name: "one:/srv/new", State: backupv1.VolumeState_VOLUME_STATE_PENDING},
		{Name: "one:/srv/\x1b[2Jfile", State: backupv1.VolumeState_VOLUME_STATE_UNPROTECTED},
		{Name: "one:/srv/media", State: backupv1.VolumeState_VOLUME_STATE_EXCLUDED},
		{Name: "one:/srv/failed", State: backupv1.VolumeState_VOLUME_STATE_FAILED}, // That is a problem.
	}
	const want = `
Unprotected: backups omit the data in these host paths. For the reasons, run ` + "`muster backup`" + `.
  one:/srv/\x1b[2Jfile

Not backed up yet: no backup has the data in these host paths. To take one, run ` + "`muster backup now`" + `.
  one:/srv/new

No standby: if their node fails, these host paths lose the writes since the last backup. A volume would get a standby.
  one:/srv/db (shop/db, shop/dump)
`
	if got := backupclient.DescribeRisks(paths); got != want {
		t.Errorf("got:%s\nwant:%s", got, want)
	}
	if got := backupclient.DescribeRisks(paths[3:]); got != "" {
		t.Errorf("an excluded and a failed path are described as %q", got)
	}
}

func TestStatusNamesFiveHostPathsForEachRisk(t *testing.T) {
	var paths []*backupv1.Volume
	for i := range 7 {
		paths = append(paths, &backupv1.Volume{Name: fmt.Sprint("one:/srv/", i), State: backupv1.VolumeState_VOLUME_STATE_PROTECTED})
	}
	if got := backupclient.DescribeRisks(paths); !strings.HasSuffix(got, "  one:/srv/4\n  and 2 more\n") {
		t.Errorf("seven paths are described as %q", got)
	}
}
