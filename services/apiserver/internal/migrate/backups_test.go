package migrate_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestBackupDamageIsRecorded(t *testing.T) {
	file := "data/ab/" + strings.Repeat("ab", 32)
	damage := "the repository is damaged: " + file + " is truncated"
	record := `{"password":"p","error":"` + damage + `; the node is not ready"`
	const lost = `"the repository is damaged: no key"`
	expectRecords(t, state.Key{Resource: "_volumebackups", Namespace: "place", Name: "pvc-a"}, map[string]string{
		record + `}`:             record + `,"damage":{"message":"` + damage + `","file":"` + file + `"}}`,
		`{"error":` + lost + `}`: `{"error":` + lost + `,"damage":{"message":` + lost + `}}`,

		record + `,"damage":{"message":"other"}}`:  "",
		`{"error":"volume pvc-b: ` + damage + `"}`: "",
		record: "",
	})
}

func TestUnverifiedBackupsAreMarked(t *testing.T) {
	const record = `{"by":"s1","volumeError":"verify stored data: timeout"`
	expectRecords(t, state.Key{Resource: "_backups", Namespace: "places", Name: "place"}, map[string]string{
		record + `}`: record + `,"unverified":true}`,

		record + `,"open":true}`: "",
		`{"volumeError":"shop/db: failed; verify stored data: timeout"}`: "",
	})
}
