package timeseries

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
)

// A damaged file loses only its own samples, never silently, and never yields a wrong sample.
func TestDamageAtEveryByte(t *testing.T) {
	damageEveryByte(t, open(t, Config{}))
	damageEveryByte(t, open(t, Config{Compress: true}))
}

func damageEveryByte(t *testing.T, s *Store) {
	t.Helper()
	batch, a, b := s.NewBatch(), named("a"), named("b", "namespace", "n")
	for i := range int64(2) {
		commitRange(t, batch, epoch+i*minute, epoch+(i+1)*minute, constant(float64(i)), a, b)
		s.flush()
	}
	want, path := expand(t, selectAll(t, s)), s.segments[0].path
	content, err := os.ReadFile(path)
	must(t, err)
	for i := range content {
		flipped, zeroed := bytes.Clone(content), bytes.Clone(content)
		flipped[i] ^= 0x55
		clear(zeroed[i:])
		for _, damaged := range [][]byte{content[:i], flipped, zeroed} {
			must(t, os.WriteFile(path, damaged, 0o600))
			s := open(t, s.config)
			detected := len(s.segments) == 1 || s.segments[0].unreadable
			for l, name := range map[string]string{a.String(): "a", b.String(): "b"} {
				set := selectAll(t, s, equal("__name__", name))
				got := expand(t, set)[l]
				if !slices.Equal(got, want[l]) && !(slices.Equal(got, want[l][4:]) && (detected || len(set.Warnings()) > 0)) {
					t.Fatalf("byte %d: got %v with warnings %v, want %v", i, got, set.Warnings(), want[l])
				}
			}
		}
	}
}

func TestMergeSkipsDamage(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	batch := s.NewBatch()
	for i := range int64(3) {
		must(t, commit(batch, epoch+i, 1, l))
		s.flush()
	}
	must(t, os.Truncate(s.segments[0].path, headerSize+10))
	must(t, os.Remove(s.segments[2].path))
	maintain(t, s, epoch+3*hour)
	set := selectAll(t, s)
	if got := expand(t, set)[l.String()]; !slices.Equal(got, []sample{{epoch + 1, 1}}) || len(set.Warnings()) > 0 {
		t.Errorf("got %v with warnings %v", got, set.Warnings())
	}
}

func TestCrashDuringMerge(t *testing.T) {
	s, l := open(t, Config{}), named("up")
	batch := s.NewBatch()
	for i := range int64(3) {
		commitRange(t, batch, epoch+i*50*minute, epoch+(i+1)*50*minute, constant(1), l)
		s.flush()
	}
	for _, now := range []int64{epoch + 3*hour, epoch + 4*day} {
		crashed := t.TempDir()
		must(t, os.CopyFS(crashed, os.DirFS(s.config.Dir)))
		maintain(t, s, now)
		// The output was renamed, no input was deleted, and another write had started.
		must(t, os.Link(s.segments[0].path, filepath.Join(crashed, filepath.Base(s.segments[0].path))))
		must(t, os.WriteFile(filepath.Join(crashed, temporaryName), []byte(magic), 0o600))
		got := samplesOf(t, open(t, Config{Dir: crashed}), l)
		if files, _ := os.ReadDir(crashed); len(files) != len(s.segments) || !reflect.DeepEqual(got, samplesOf(t, s, l)) {
			t.Errorf("files %v with %d samples", files, len(got))
		}
	}
}

func TestNewerFormatIsKept(t *testing.T) {
	dir, l := t.TempDir(), named("up")
	path, content := filepath.Join(dir, "0000000000000001-0.seg"), []byte(magic+"\x00\x00\x00\x03 from a newer version")
	must(t, os.WriteFile(path, content, 0o600))
	s := open(t, Config{Dir: dir})
	must(t, commit(s.NewBatch(), epoch, 1, l))
	maintain(t, s, epoch+4*day)
	if got, _ := os.ReadFile(path); !bytes.Equal(got, content) || len(samplesOf(t, s, l)) != 1 {
		t.Errorf("the file now has %q", got)
	}
	must(t, s.Release())
	if _, err := os.Stat(path); err == nil {
		t.Error("Release kept the file")
	}
}
