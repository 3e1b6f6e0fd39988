package backup_test

import (
	"slices"
	"testing"

	"github.com/musterhq/muster/services/apiserver/backup"
)

func TestBackupFromAWrongClockIsNotTheNewest(t *testing.T) {
	own, other := newHistory(t), newHistory(t)
	other.id = "other"
	take := func(h *history, name string) backup.Source {
		h.put("configmaps", "shop", name, []byte("x"))
		file := source(h.backUp(), own.key)
		file.Name = name
		return file
	}
	first, future, last := take(own, "first"), take(own, "future"), take(own, "last")
	files := []backup.Source{future, take(other, "locked"), last, first}
	backup.SortByRevision(files)
	var got []string
	for _, file := range files {
		got = append(got, file.Name)
	}
	if want := []string{"last", "locked", "future", "first"}; !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}
