package imagefill_test

import (
	"os"
	"testing"

	"github.com/musterhq/muster/agent/volume/imagefill"
)

func TestFillBelow(t *testing.T) {
	image, outside := tree(t, "data/ data/seed=1"), t.TempDir()
	for volume, want := range map[string]string{
		"own=1":             "a/ a/b/ a/b/seed=1 own=1",
		"a/b/ a/b/row=1":    "a/ a/b/ a/b/row=1",
		"a=1":               "a=1",
		"a>" + outside:      "a>" + outside,
		"a/ a/b>" + outside: "a/ a/b>" + outside,
	} {
		dir := tree(t, volume)
		must(t, new(imagefill.Filler).FillBelow(t.Context(), request(dir, image), "a/b"))
		if got := list(t, dir); got != want || list(t, outside) != "" {
			t.Errorf("%s: got %q, want %q", volume, got, want)
		}
	}
}

func TestMoveReplacesNoFile(t *testing.T) {
	outside := t.TempDir()
	for name, c := range map[string]struct {
		volume, below string
		displaces     bool
		want          string
	}{
		"an empty volume":      {"", "", false, "row=new"},
		"a missing directory":  {"own=1", "a/b", false, "a/ a/b/ a/b/row=new own=1"},
		"hidden files":         {"a/ a/row=old", "a", true, "a/ a/row=new a.muster-hidden-1/ a.muster-hidden-1/row=old"},
		"a host's files":       {"a/ a/row=old", "a", false, "a/ a/row=old a.muster-saved-1/ a.muster-saved-1/row=new"},
		"a volume with files":  {"row=old", "", true, ".muster-saved-1/ .muster-saved-1/row=new row=old"},
		"a link out of it":     {"a>" + outside, "a", true, "a>" + outside + " a.muster-saved-1/ a.muster-saved-1/row=new"},
		"an unfinished commit": {"a/.muster-fill/files/ a/.muster-fill/files/row=new", "a", true, "a/ a/row=new a.muster-hidden-1/ a.muster-hidden-1/row=new"},
	} {
		m := imagefill.Move{Source: tree(t, "row=new"), Dir: tree(t, c.volume), Below: c.below, Displaces: c.displaces}
		for range 2 {
			_, err := new(imagefill.Filler).Move(t.Context(), m)
			must(t, err)
		}
		if _, err := os.Stat(m.Source); err == nil || list(t, m.Dir) != c.want || list(t, outside) != "" {
			t.Errorf("%s: got %q, want %q; the source: %v", name, list(t, m.Dir), c.want, err)
		}
	}
}

func TestMoveLeavesADirectoryThatAContainerUses(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("trusted attributes need root")
	}
	dir, filler := tree(t, "a/ a/row=live"), &imagefill.Filler{}
	must(t, filler.FillBelow(t.Context(), request(dir, ""), "a"))
	conflict, err := filler.Move(t.Context(), imagefill.Move{Source: tree(t, "row=old"), Dir: dir, Below: "a", Displaces: true})
	if got := list(t, dir); err != nil || conflict.Diverted == "" || got != "a/ a/row=live a.muster-saved-1/ a.muster-saved-1/row=old" {
		t.Errorf("got %q, %+v, %v", got, conflict, err)
	}
}
