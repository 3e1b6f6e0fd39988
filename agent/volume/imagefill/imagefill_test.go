package imagefill_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/musterhq/muster/agent/volume/imagefill"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tree creates a directory from words such as dir/, file=content and link>target.
func tree(t *testing.T, words string) string {
	t.Helper()
	root := t.TempDir()
	for word := range strings.FieldsSeq(words) {
		if name, content, ok := strings.Cut(word, "="); ok {
			must(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
		} else if name, target, ok := strings.Cut(word, ">"); ok {
			must(t, os.Symlink(target, filepath.Join(root, name)))
		} else {
			must(t, os.MkdirAll(filepath.Join(root, word), 0o755))
		}
	}
	return root
}

// list is the inverse of tree.
func list(t *testing.T, root string) string {
	t.Helper()
	var words []string
	must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if target, err := os.Readlink(filepath.Join(root, name)); err == nil {
			words = append(words, name+">"+target)
		} else if content, err := os.ReadFile(filepath.Join(root, name)); err == nil {
			words = append(words, name+"="+string(content))
		} else {
			words = append(words, name+"/")
		}
		return nil
	}))
	return strings.Join(words, " ")
}

func request(dir, image string) imagefill.Request {
	return imagefill.Request{Dir: dir, Path: "/data", Image: func() (string, error) { return image, nil }}
}

func TestFill(t *testing.T) {
	const image, copied = "data/d/ data/a=1 data/d/b=2 data/l>/etc/passwd", "a=1 d/ d/b=2 l>/etc/passwd"
	outside := tree(t, "files/ files/secret=1")
	for name, c := range map[string]struct{ volume, image, want string }{
		"an empty volume":             {"", image, copied},
		"a new file system":           {"lost+found/", image, copied + " lost+found/"},
		"a volume with data":          {".own=1", image, ".own=1"},
		"an image without the path":   {"", "other/", ""},
		"a link within the image":     {"", "real/ real/a=1 data>/real", "a=1"},
		"a link out of the image":     {"", "data>" + outside, ""},
		"a reserved name":             {"", "data/.muster-fill/files/ data/a=1", "a=1"},
		"killed during the copy":      {".muster-fill-0/files/ .muster-fill-0/files/a=", image, copied},
		"killed during the move":      {".muster-fill/files/ .muster-fill/files/b=2 a=1", image, "a=1 b=2"},
		"killed during the removal":   {".muster-fill/ a=1", image, "a=1"},
		"data written after the kill": {".muster-fill/files/ .muster-fill/files/a=1 a=own", image, "a=own"},
		"a link out of the volume":    {".muster-fill>" + outside, image, ".muster-fill>" + outside},
	} {
		dir := tree(t, c.volume)
		err := new(imagefill.Filler).Fill(t.Context(), request(dir, tree(t, c.image)))
		if got := list(t, dir); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
	if got := list(t, outside); got != "files/ files/secret=1" {
		t.Errorf("a directory outside the volume has %q", got)
	}
}

func TestConcurrentFillsCopyOneImage(t *testing.T) {
	dir, filler := t.TempDir(), &imagefill.Filler{}
	var group sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		id := strings.Repeat("x", i+1)
		image := tree(t, "data/ data/"+id+"=1 data/"+id+"2=1")
		group.Go(func() { errs[i] = filler.Fill(t.Context(), request(dir, image)) })
	}
	group.Wait()
	must(t, errors.Join(errs...))
	if got := list(t, dir); len(strings.Fields(got)) != 2 {
		t.Errorf("the volume has %q", got)
	}
}

func TestAnotherNodeFillsFirst(t *testing.T) {
	dir := t.TempDir()
	r := request(dir, "")
	r.Image = func() (string, error) {
		other := &imagefill.Filler{Node: "b"}
		return tree(t, "data/ data/a=1"), other.Fill(t.Context(), request(dir, tree(t, "data/ data/b=1")))
	}
	must(t, (&imagefill.Filler{Node: "a"}).Fill(t.Context(), r))
	if got := list(t, dir); got != "b=1" {
		t.Errorf("the volume has %q", got)
	}
}

func TestFilesMustFitTheVolume(t *testing.T) {
	dir := t.TempDir()
	r := request(dir, tree(t, "data/ data/a="+strings.Repeat("x", 1<<20)))
	r.Size = 1 << 10
	err := new(imagefill.Filler).Fill(t.Context(), r)
	if got := list(t, dir); err == nil || got != "" {
		t.Errorf("got %v, and the volume has %.50q", err, got)
	}
}
