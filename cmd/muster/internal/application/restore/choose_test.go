package restore_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/application/restore"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

func hour(h int) time.Time { return time.Date(2026, 1, 31, h, 0, 0, 0, time.UTC) }

func moment(id string, h int, occasion recoveryv1.Occasion, revision int32) *recoveryv1.Moment {
	return &recoveryv1.Moment{
		Id: id, Time: timestamppb.New(hour(h).Add(time.Millisecond)), Occasion: occasion, Revision: revision,
		Points: []*recoveryv1.Point{{Id: "point/" + id, Claim: "data"}},
	}
}

func TestChoose(t *testing.T) {
	evicted := moment("evicted", 7, recoveryv1.Occasion_OCCASION_UPDATE, 2)
	evicted.Unavailable = "The node has deleted the data."
	deletion := moment("deletion", 3, recoveryv1.Occasion_OCCASION_DELETION, 0)
	earlier := moment("earlier", 2, recoveryv1.Occasion_OCCASION_DELETION, 0)
	uninstall := moment("uninstall", 3, recoveryv1.Occasion_OCCASION_DELETION, 0)
	uninstall.Change = 7
	kept := moment("kept", 4, recoveryv1.Occasion_OCCASION_BACKUP, 0)
	kept.Points[0].Claim = "data-db-0"
	again := moment("again", 4, recoveryv1.Occasion_OCCASION_BACKUP, 0)
	deployed := &recoveryv1.Timeline{Moments: []*recoveryv1.Moment{
		moment("replaced", 8, recoveryv1.Occasion_OCCASION_REPLACEMENT, 1),
		evicted,
		moment("backup", 6, recoveryv1.Occasion_OCCASION_BACKUP, 1),
		moment("update", 5, recoveryv1.Occasion_OCCASION_UPDATE, 1),
	}}
	noBackups := []*recoveryv1.Gap{{Source: recoveryv1.Source_SOURCE_BACKUP, Cause: recoveryv1.Cause_CAUSE_FAILED}}
	for name, c := range map[string]struct {
		timeline *recoveryv1.Timeline
		at       restore.At
		want     string
	}{
		"ID":                         {deployed, restore.At{Text: "replaced"}, "replaced"},
		"ID of a point":              {deployed, restore.At{Text: "point/backup"}, "backup"},
		"time skips replaced data":   {deployed, restore.At{Text: "now", Time: hour(9)}, "backup"},
		"time as the list shows it":  {deployed, restore.At{Text: "five", Time: hour(5)}, "update"},
		"time before the first":      {deployed, restore.At{Text: "four", Time: hour(4)}, "or earlier"},
		"revision prefers an update": {deployed, restore.At{Text: "revision/1"}, "update"},
		"unknown revision":           {deployed, restore.At{Text: "revision/9"}, "no restore point of revision 9"},
		"time in an incomplete list": {deployed, restore.At{Text: "now", Time: hour(9), Gaps: noBackups}, "is incomplete"},
		"unlisted ID":                {deployed, restore.At{Text: "unlisted", Gaps: noBackups}, "is incomplete"},
		"ID in an incomplete list":   {deployed, restore.At{Text: "backup", Gaps: noBackups}, "backup"},
		"capture without backups":    {deployed, restore.At{Text: "revision/1", Gaps: noBackups}, "update"},
		"typo":                       {deployed, restore.At{Text: "bakup"}, "neither a time nor the ID"},
		"no default while deployed":  {deployed, restore.At{}, "choose a restore point"},
		"deleted once":               {&recoveryv1.Timeline{Deleted: true, Moments: []*recoveryv1.Moment{deletion}}, restore.At{}, "deletion"},
		"backup of a kept PVC":       {&recoveryv1.Timeline{Deleted: true, Moments: []*recoveryv1.Moment{kept, uninstall}}, restore.At{}, "uninstall"},
		"backup of a successor":      {&recoveryv1.Timeline{Deleted: true, Moments: []*recoveryv1.Moment{again, uninstall}}, restore.At{}, "choose a restore point"},
		"deleted twice":              {&recoveryv1.Timeline{Deleted: true, Moments: []*recoveryv1.Moment{deletion, earlier}}, restore.At{}, "choose a restore point"},
	} {
		chosen, err := restore.Choose(c.timeline, c.at)
		if (err == nil && chosen.GetId() != c.want) || (err != nil && (!strings.Contains(c.want, " ") || !strings.Contains(err.Error(), c.want))) {
			t.Errorf("%s: got %q and the error %v, want %q", name, chosen.GetId(), err, c.want)
		}
	}
}

func TestParse(t *testing.T) {
	for argument, want := range map[string]restore.Query{
		"shop":        {Name: "shop"},
		"ns/shop":     {Kind: restore.Namespace, Name: "shop"},
		"sts/db":      {Kind: "statefulset", Name: "db"},
		"PVCs/data":   {Kind: restore.Claim, Name: "data"},
		"configmap/x": {},
		"pvc/":        {},
		"":            {},
	} {
		got, err := restore.Parse(argument)
		if got != want || (err != nil) != (want == restore.Query{}) {
			t.Errorf("%q: got %+v and the error %v, want %+v", argument, got, err, want)
		}
	}
}
