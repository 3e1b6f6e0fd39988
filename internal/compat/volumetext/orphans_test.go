package volumetext_test

import (
	"slices"
	"testing"

	"github.com/musterhq/muster/internal/compat/volumetext"
	"github.com/musterhq/muster/internal/model/localvolume"
)

func TestOrphansOfAnEventHaveNoDirectory(t *testing.T) {
	const message = "No PersistentVolume refers to 2 of the directories in /etc. Adopt them with `muster volume adopt`. " +
		"After a restore they may have the newest data, so check before you delete them: pvc-1 (PVC shop/data), pvc-2"
	want := []localvolume.Orphan{{Handle: "pvc-1", Claim: "shop/data"}, {Handle: "pvc-2"}}
	if got := volumetext.Orphans(message); !slices.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
	if got := volumetext.Orphans("another message"); got != nil {
		t.Errorf("another message lists %v", got)
	}
}
