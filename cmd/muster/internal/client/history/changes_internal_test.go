package history

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

func TestOutputNamesTheCommitAndTheUser(t *testing.T) {
	for want, git := range map[string]*historyv1.GitOrigin{
		`USER +OBJECT.* runner +service/web.*by runner\n`: nil,
		`USER +COMMIT.* runner +site@0123456 +service/web.*by runner\nCommit 0123456789 of Git source shop/site\n`: {
			Source: "shop/site", Commit: "0123456789",
		},
		`site@0123456 \(image update\).*shop/site \(image update\)`: {Source: "shop/site", Commit: "0123456789", ImageUpdate: true},
	} {
		var changes Changes
		entries := []*historyv1.Entry{{Action: historyv1.Action_ACTION_DELETE, Kind: "Service", Name: "web"}}
		if err := changes.add(&historyv1.Change{User: "runner", Git: git, Entries: entries}); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := errors.Join(changes.PrintTable(&out, false), changes.PrintDiffs(&out))
		if err != nil || !regexp.MustCompile("(?s)"+want).MatchString(out.String()) {
			t.Errorf("got %s (%v), want %s", out.String(), err, want)
		}
	}
}
