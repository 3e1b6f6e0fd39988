package volumeclient_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

func TestTrashSelection(t *testing.T) {
	entry := func(id, namespace, name string, reason trashv1.Reason) *trashv1.Entry {
		e := &trashv1.Entry{Id: id, Reason: reason, EarlierNamespace: id == "earlier", Claim: &trashv1.Claim{Namespace: namespace, Name: name}}
		e.Claim.Labels = map[string]string{"project": name}
		if reason != trashv1.Reason_REASON_ORPHANED {
			e.Expires = timestamppb.Now()
		}
		return e
	}
	const deleted = trashv1.Reason_REASON_DELETED
	entries := []*trashv1.Entry{
		entry("neighbour", "other", "db", deleted), entry("orphan", "shop", "db", trashv1.Reason_REASON_ORPHANED),
		entry("imported", "shop", "db", trashv1.Reason_REASON_OVERWRITTEN), entry("new", "shop", "db", deleted),
		entry("old", "shop", "db", deleted), entry("files", "shop", "web", deleted), entry("earlier", "shop", "payroll", deleted),
	}
	if skipped := (volumeclient.TrashSelection{Namespace: "shop", Names: []string{"db"}}).Lasting(entries); strings.Join(skipped, " ") != "orphan" {
		t.Errorf("lasting entries: %q", skipped)
	}
	ids := func(selected []*trashv1.Entry, err error) string {
		if err != nil {
			return "error"
		}
		var all []string
		for _, e := range selected {
			all = append(all, e.GetId())
		}
		return strings.Join(all, " ")
	}
	for _, c := range []struct {
		volumeclient.TrashSelection
		restored, purged string
	}{
		{volumeclient.TrashSelection{Names: []string{"db"}}, "imported", "imported new old"},
		{volumeclient.TrashSelection{Names: []string{"old", "orphan"}}, "orphan old", "orphan old"},
		{volumeclient.TrashSelection{Names: []string{"db", "typo"}}, "error", "error"},
		{volumeclient.TrashSelection{Names: []string{"payroll"}}, "error", "error"},
		{volumeclient.TrashSelection{Names: []string{"payroll"}, Earlier: true}, "earlier", "earlier"},
		{volumeclient.TrashSelection{All: true}, "new files", "imported new old files"},
		{volumeclient.TrashSelection{All: true, Labels: map[string]string{"project": "web"}}, "files", "files"},
	} {
		c.Namespace = "shop"
		if restored, purged := ids(c.Newest(entries)), ids(c.Every(entries)); restored != c.restored || purged != c.purged {
			t.Errorf("%+v: restores %q and purges %q", c, restored, purged)
		}
	}
}

func TestTrashSelectionOfEmptyAndUnlabelledVolumes(t *testing.T) {
	entry := func(id, name string, empty bool) *trashv1.Entry {
		return &trashv1.Entry{Id: id, Empty: empty, Reason: trashv1.Reason_REASON_DELETED, Expires: timestamppb.Now(), Claim: &trashv1.Claim{Name: name}}
	}
	entries := []*trashv1.Entry{entry("replacement", "db", true), entry("original", "db", false), entry("unused", "uploads", true)}
	got, err := volumeclient.TrashSelection{Names: []string{"db", "uploads"}}.Newest(entries)
	if err != nil || len(got) != 2 || got[0].GetId() != "original" {
		t.Errorf("selected %v: %v", got, err)
	}
	project := volumeclient.TrashSelection{All: true, Labels: map[string]string{"project": "shop"}}
	entries[2].Claim.Labels = project.Labels
	if skipped := strings.Join(project.Unlabelled(entries), " "); skipped != "db" {
		t.Errorf("unlabelled: %q", skipped)
	}
}
