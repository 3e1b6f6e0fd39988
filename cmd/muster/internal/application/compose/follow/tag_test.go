package follow_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
)

func works(digest string) follow.User {
	return follow.User{Digest: digest, Works: true, Reversible: true}
}

func rolledBack(digest string) follow.User {
	return follow.User{Digest: digest, Failed: true, RolledBack: true, Reversible: true}
}

func TestVerdictOnANewDigest(t *testing.T) {
	for name, tc := range map[string]struct {
		users          follow.Users
		pinned, stable string
		needsUpdate    bool
	}{
		"works":                {follow.Users{works("new")}, "new", "new", false},
		"in progress":          {follow.Users{{Digest: "new"}}, "new", "old", false},
		"interrupted":          {follow.Users{works("new"), works("old")}, "new", "old", true},
		"rolled back":          {follow.Users{works("new"), rolledBack("new")}, "old", "old", true},
		"data may be migrated": {follow.Users{{Digest: "new", Works: true}, rolledBack("new"), works("old")}, "new", "old", false},
		"commit is broken":     {follow.Users{rolledBack("old")}, "new", "old", false},
	} {
		tag := follow.Tag{Latest: "new", Pinned: "new", Stable: "old"}
		tag.Observe(tc.users)
		if broken := tag.Broken(tc.users); (len(broken) > 0) != (name == "data may be migrated") {
			t.Errorf("%s: broken services %q", name, broken)
		}
		if tag.Pinned != tc.pinned || tag.Stable != tc.stable || tag.NeedsUpdate(tc.users) != tc.needsUpdate {
			t.Errorf("%s: got %+v, needs update: %v", name, tag, tag.NeedsUpdate(tc.users))
		}
	}
}

func TestUndoLastsUntilTheTagMoves(t *testing.T) {
	tag := follow.Tag{Latest: "new", Pinned: "new", Stable: "new"}
	tag.Observe(follow.Users{works("old")})
	for _, step := range [][2]string{{"new", "old"}, {"newer", "newer"}} {
		tag.Record(time.Time{}, step[0], nil)
		tag.Advance()
		if tag.Pinned != step[1] {
			t.Errorf("the registry has %s: pinned %s, want %s", step[0], tag.Pinned, step[1])
		}
	}
}
