package threeway_test

import (
	"crypto/rand"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
)

// list reads words of the form PATH=CONTENT. Content that starts with # is binary, and with @ an SQLite database.
func list(text string) threeway.List {
	l := threeway.List{Origin: "here", Entries: map[string]threeway.Entry{threeway.Root: {Kind: threeway.Directory, Origin: "here"}}}
	for word := range strings.FieldsSeq(text) {
		name, content, _ := strings.Cut(word, "=")
		kind := threeway.Text
		if strings.HasPrefix(content, "#") {
			kind = threeway.Binary
		} else if strings.HasPrefix(content, "@") {
			kind = threeway.SQLite
		}
		l.Entries[name] = threeway.Entry{Kind: kind, Digest: "of " + content, Size: int64(len(content)), Origin: "here"}
		for _, dir := range threeway.Parents(name) {
			l.Entries[dir] = threeway.Entry{Kind: threeway.Directory, Origin: "here"}
		}
	}
	return l
}

// outcome has the paths of each group, after ! for a conflict, and then the databases.
func outcome(base, local, remote threeway.List) string {
	var words []string
	d := threeway.Compare(base, local)
	for _, g := range threeway.Decide(d.Changes, local, remote.Entries) {
		var paths []string
		for _, c := range g.Changes {
			paths = append(paths, c.Path)
		}
		words = append(words, map[bool]string{true: "!"}[g.Conflict]+strings.Join(paths, "+"))
	}
	for _, dir := range slices.Sorted(maps.Keys(d.Databases)) {
		words = append(words, "database:"+dir)
	}
	return strings.Join(words, " ")
}

func TestRule(t *testing.T) {
	for name, c := range map[string]struct{ base, local, remote, want string }{
		"an edit":                    {"a=1 b=1", "a=2 b=1", "a=1 b=3 c=1", "a"},
		"the service's change":       {"a=1 b=1", "a=1 b=1", "a=2", ""},
		"the same change":            {"a=1 b=1 c=1", "a=2 c=1", "a=2 c=1", ""},
		"different changes":          {"a=1 b=1", "a=2 b=2", "a=3 b=1", "!a b"},
		"new on both sides":          {"", "a=1", "a=2", "!a"},
		"a deletion":                 {"d/a=1 b=1", "b=1", "d/a=1 b=1", "d d/a"},
		"deleted and changed":        {"a=1 b=1", "b=2", "a=2", "!a !b"},
		"all files deleted":          {"a=1 b=1", "", "a=1 b=1", "!a+b"},
		"the only file deleted":      {"a=1", "", "a=1", "a"},
		"a directory meets a file":   {"", "d/a=1", "d=1", "!d+d/a"},
		"a file becomes a directory": {"d=1", "d/a=1", "d=1", "d+d/a"},
		"binary neighbours":          {"a=#1 b=#1 c=1", "a=#2 b=#2 c=2", "a=#3 b=#1 c=1", "!a+b c"},
		"a data directory":           {"pg/PG_VERSION=1 pg/base/1=#1", "pg/PG_VERSION=1 pg/base/1=#2", "pg/PG_VERSION=1 pg/base/1=#1", "database:pg"},
		"a deleted data directory":   {"a=1 pg/PG_VERSION=1", "a=1", "a=1", "database:pg"},
		"a database's settings":      {"PG_VERSION=1 pg_hba.conf=1", "PG_VERSION=1 pg_hba.conf=2", "pg_hba.conf=1", "pg_hba.conf"},
		"SQLite, idle":               {"db=@1", "db=@2", "db=@1 db-wal= db-shm=#1", "db+db-shm+db-wal"},
		"SQLite, written":            {"db=@1", "db=@2", "db=@1 db-wal=#1", "!db+db-wal"},
		"SQLite, a local journal":    {"db=@1", "db=@1 db-wal=#1", "db=@2", "!db+db-wal"},
		"SQLite, only read locally":  {"db=@1", "db=@1 db-shm=#1 db-wal=", "db=@2 db-wal=#1", ""},
	} {
		if got := outcome(list(c.base), list(c.local), list(c.remote)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func many(format string, n int) string {
	var words strings.Builder
	for i := range n {
		_, _ = fmt.Fprintf(&words, format+" ", i)
	}
	return words.String()
}

func TestManyDeletionsNeedADecision(t *testing.T) {
	for n, want := range map[int]bool{threeway.MaxDeletions: false, threeway.MaxDeletions + 1: true} {
		base := list(many("repos/%d=1", n) + "a=1")
		if got := outcome(base, list("a=1"), base); strings.Contains(got, "!") != want {
			t.Errorf("%d deletions: got %q", n, got)
		}
	}
}

func TestAnotherOriginDeletesNothing(t *testing.T) {
	base := list("a=1 uploads=1")
	other := list("a=2")
	other.Origin = "there"
	if got := outcome(base, other, base); got != "a" {
		t.Errorf("from the other origin: got %q", got)
	}
	next := threeway.Next(base, other, threeway.Compare(base, other), nil)
	if got := outcome(next, list("a=2 uploads=1"), list("a=2")); got != "" {
		t.Errorf("the first origin brings back what the service has deleted: %q", got)
	}
}

func TestPendingChangeRemains(t *testing.T) {
	base := list("a=1")
	local := list("a=2 b=1")
	d := threeway.Compare(base, local)
	if got := outcome(threeway.Next(base, local, d, d.Changes), local, list("a=3")); got != "!a b" {
		t.Errorf("got %q", got)
	}
}

func TestLostBaseMakesEachDifferenceAConflict(t *testing.T) {
	if got := outcome(threeway.Lost(0), list("a=1 b=1 c=1"), list("a=1 b=2")); got != "!b !c" {
		t.Errorf("got %q", got)
	}
}

func TestHugeDirectoryDoesNotDisplaceOtherFiles(t *testing.T) {
	local := list(many("cache/%d=1", 2*threeway.MaxEntries) + "x/y/z/app.conf=1")
	local.Time = 100
	for name, e := range local.Entries {
		e.Modified = 50
		local.Entries[name] = e
	}
	base, err := threeway.Decode(local.Encode())
	if err != nil || len(base.Entries) != 6 {
		t.Fatalf("got %d entries, %v", len(base.Entries), err)
	}
	remote := threeway.List{Entries: maps.Clone(local.Entries)}
	for _, name := range []string{"x/y/z/app.conf", "cache/1", "cache/new"} {
		local.Entries[name] = threeway.Entry{Kind: threeway.Text, Digest: "edited", Modified: 150, Origin: "here"}
	}
	if got := outcome(base, local, remote); got != "!cache/1 cache/new x/y/z/app.conf" {
		t.Errorf("got %q", got)
	}
}

func TestEncodingKeepsEntriesWithinTheLimit(t *testing.T) {
	l := list("a=1")
	l.Entries["a \"b\"\n\xff"] = threeway.Entry{Kind: threeway.Binary, Mode: 0o640, Size: 1 << 40, Modified: -1, Unlisted: true}
	if got, err := threeway.Decode(l.Encode()); err != nil || !reflect.DeepEqual(got, l) {
		t.Errorf("got %v, %v, want %v", got, err, l)
	}
	for range threeway.MaxEntries - 10 {
		l.Entries[rand.Text()+rand.Text()+rand.Text()+rand.Text()+rand.Text()] = threeway.Entry{Kind: threeway.Text}
	}
	if size := len(l.Encode()); size > threeway.MaxBytes {
		t.Errorf("the list has %d bytes", size)
	}
	escaping := threeway.List{Entries: map[string]threeway.Entry{"../a": {}}}
	for _, stored := range [][]byte{nil, []byte("text"), escaping.Encode()} {
		if _, err := threeway.Decode(stored); err == nil {
			t.Errorf("%q was accepted", stored)
		}
	}
}
