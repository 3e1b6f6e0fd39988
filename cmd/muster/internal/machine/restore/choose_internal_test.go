package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// saved is a backup file in the tests' own format.
type saved struct {
	Day       int
	Cluster   string
	Ancestors []string
	Volumes   []backup.Volume
	// Fault is "locked", "damaged", "offline" or empty.
	Fault string
	// Key, unless empty, is needed to read the file.
	Key backup.Key
}

func (s saved) name() string {
	return backup.Name{Time: time.Date(2027, 1, s.Day, 0, 0, 0, 0, time.UTC), Cluster: s.Cluster, Server: "first"}.String()
}

func readSaved(source backup.Source) (*backup.Contents, error) {
	file, err := source.Open()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var s saved
	err = json.NewDecoder(file).Decode(&s)
	fault := map[string]error{"locked": &backup.KeyError{}, "damaged": backup.ErrDamaged, "offline": io.ErrUnexpectedEOF}[s.Fault]
	if err := errors.Join(err, fault); err != nil {
		return nil, err
	}
	if s.Key != "" && !slices.Contains(source.Keys, s.Key) {
		return nil, &backup.KeyError{}
	}
	return &backup.Contents{Summary: &backup.Summary{Cluster: s.Cluster, KeyID: s.Key.ID()}, Ancestors: s.Ancestors, Volumes: s.Volumes}, nil
}

func write(t *testing.T, path string, content any) {
	t.Helper()
	encoded, err := json.Marshal(content)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, encoded, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// withFiles returns a restore from a directory, and its output.
func withFiles(t *testing.T, files ...saved) (*Restore, *strings.Builder) {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		write(t, filepath.Join(dir, file.name()), file)
	}
	out := new(strings.Builder)
	return &Restore{Location: dir, Out: out, Progress: out, Stderr: out, read: readSaved}, out
}

func TestChoice(t *testing.T) {
	ofA := []string{"a"}
	for name, c := range map[string]struct {
		files []saved
		// chosen is an index of files, or -1 for an error. text is in the error or the warning.
		chosen int
		text   string
	}{
		"the newest":           {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "a"}}, 1, ""},
		"an empty prefix":      {nil, -1, "has no backups"},
		"another cluster":      {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "x", Fault: "locked"}}, 0, "other clusters"},
		"the wrong key":        {[]saved{{Day: 1, Cluster: "x", Fault: "locked"}}, -1, "--key-file"},
		"a rotated key":        {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "a", Fault: "locked"}}, -1, "newer recovery key"},
		"a damaged file":       {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "a", Fault: "damaged"}}, 0, "skipping a damaged"},
		"only damaged files":   {[]saved{{Day: 1, Cluster: "a", Fault: "damaged"}}, -1, "are damaged"},
		"a lost connection":    {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "a", Fault: "offline"}}, -1, "unexpected EOF"},
		"an earlier restore":   {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "b", Ancestors: ofA}}, 1, ""},
		"an earlier test copy": {[]saved{{Day: 1, Cluster: "a"}, {Day: 2, Cluster: "b", Ancestors: ofA}, {Day: 3, Cluster: "a"}}, 2, ""},
		"a running test copy": {
			[]saved{{Day: 2, Cluster: "b", Ancestors: ofA}, {Day: 3, Cluster: "a"}, {Day: 4, Cluster: "b", Ancestors: ofA}}, -1, "test copy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, out := withFiles(t, c.files...)
			err := r.prepare(t.Context())
			if (err != nil) != (c.chosen < 0) || !strings.Contains(fmt.Sprint(err, out), c.text) {
				t.Fatalf("got %v and %q, want %q", err, out, c.text)
			}
			if err == nil && r.name != c.files[c.chosen].name() {
				t.Errorf("chose %s", r.name)
			}
		})
	}
}

func TestSavedKeysOfOneClusterAreUsed(t *testing.T) {
	files := []saved{{Day: 1, Cluster: "x", Key: "x1"}, {Day: 2, Cluster: "a", Key: "a1"}}
	for name, c := range map[string]struct {
		saved [][]backup.Key
		// want is nil for an error.
		want []backup.Key
	}{
		"an unrelated key":       {[][]backup.Key{{"y1"}, {"a2", "a1"}}, []backup.Key{"a2", "a1"}},
		"two clusters":           {[][]backup.Key{{"x1"}, {"a1"}}, nil},
		"a copy that is rotated": {[][]backup.Key{{"a1"}, {"b1", "a1"}}, nil},
	} {
		r, _ := withFiles(t, files...)
		r.SavedKeys = c.saved
		err := r.prepare(t.Context())
		if (err != nil) != (c.want == nil) || !slices.Equal(r.Keys, c.want) {
			t.Errorf("%s: got the keys %v and %v, want %v", name, r.Keys, err, c.want)
		}
	}
}

func TestNamedFileWinsOverNewerFiles(t *testing.T) {
	older := saved{Day: 1, Cluster: "a"}
	r, _ := withFiles(t, older, saved{Day: 2, Cluster: "a", Fault: "locked"})
	r.Location = filepath.Join(r.Location, older.name())
	if err := r.prepare(t.Context()); err != nil || r.name != older.name() {
		t.Fatalf("chose %s: %v", r.name, err)
	}
}

func TestLocationsInBuckets(t *testing.T) {
	for location, want := range map[string][2]string{
		"s3://backups":               {"s3://backups", ""},
		"s3://backups.age":           {"s3://backups.age", ""},
		"s3://backups/prod/":         {"s3://backups/prod/", ""},
		"s3://backups/prod/name.age": {"s3://backups/prod", "name.age"},
	} {
		bucket := func(location string) (storage.Config, error) { return storage.Config{Location: location}, nil }
		r := &Restore{Location: location, Bucket: bucket}
		if err := r.locate(); err != nil || [2]string{r.place.Location, r.name} != want {
			t.Errorf("%s: got %q and %q: %v", location, r.place.Location, r.name, err)
		}
	}
}

func TestMissingDataNeedsConsent(t *testing.T) {
	there := backup.Volume{Namespace: "shop", Claim: "there", Repository: "volumes/a/1", Snapshot: "11", Password: "p"}
	pruned := backup.Volume{Namespace: "shop", Claim: "pruned", Repository: "volumes/a/2", Snapshot: "22", Password: "p"}
	never := backup.Volume{Namespace: "shop", Claim: "never"}
	r, _ := withFiles(t, saved{Day: 1, Cluster: "a", Volumes: []backup.Volume{there, pruned, never}})
	write(t, filepath.Join(r.Location, snapshotFile(there)), "")
	if err := r.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	machines := []Machine{{Name: "first"}}
	if err := r.Check(t.Context(), machines); !strings.Contains(fmt.Sprint(err), "data of PVC shop/pruned, PVC shop/never:") {
		t.Errorf("got %v", err)
	}
	r.AllowMissing = true
	if err := r.Check(t.Context(), machines); err != nil {
		t.Error(err)
	}
}
