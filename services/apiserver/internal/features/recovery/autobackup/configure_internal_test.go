package autobackup

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/settings"
)

func TestWarnsOfATmpfs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newWorld(t, level.Floor).start("s1", t.TempDir(), 0, false)
		for dir, want := range map[string]bool{"/dev/shm": true, "/proc": false} {
			warnings := strings.Join(s.warnings(settings.Destination{Location: dir}, nil, nil), "\n")
			if strings.Contains(warnings, "is on a tmpfs of s1") != want {
				t.Errorf("%s has the warnings %q", dir, warnings)
			}
		}
	})
}
