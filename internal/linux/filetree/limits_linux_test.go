package filetree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/process/budget"
)

func TestWalkLimits(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for limit, fill := range map[error]func(w *walker, over int){
		ErrEntries: func(w *walker, over int) { w.entries = MaxEntries - 1 + over },
		errGrowing: func(w *walker, over int) { w.changed, w.started = MaxChanged-1+over, time.Time{} },
		errNames:   func(w *walker, over int) { w.held = MaxNameBytes - 100 + 50*over },
	} {
		for over, want := range []error{nil, limit} {
			var w walker
			w.visit = func(e Entry, _ place) error {
				if e.Path == Root {
					fill(&w, over)
				}
				return nil
			}
			if err := w.run(t.Context(), dir); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	}
}

func TestOrderLimitsTheAttributesOfAncestors(t *testing.T) {
	e := Entry{Path: Root, Mode: fs.ModeDir, Xattrs: []Xattr{{"user.a", make([]byte, 64<<10-48-len("user.a"))}}}
	var order Order
	for range MaxOpenXattrBytes / (64 << 10) {
		if _, err := order.Next(e); err != nil {
			t.Fatal(err)
		}
		e.Path = join(e.Path, "d")
	}
	if _, err := order.Next(e); !errors.Is(err, errOpenXattrs) {
		t.Error(err)
	}
}

func TestMirrorUsesTheSharedMemory(t *testing.T) {
	ctx := budget.WithPool(t.Context(), 0)
	for budget.Open(ctx).Take(16<<20) == nil {
	}
	m := Mirror{Source: t.TempDir(), Copy: t.TempDir()}
	if _, err := m.Sync(ctx); !errors.Is(err, budget.ErrExceeded) {
		t.Error(err)
	}
}

func TestOrderLimitsTheAttributesOfAFile(t *testing.T) {
	for over, want := range []error{nil, errXattrs} {
		e := Entry{Path: Root, Mode: fs.ModeDir}
		for i := range MaxXattrBytes / (64 << 10) {
			e.Xattrs = append(e.Xattrs, Xattr{"user." + string(rune('a'+i)), make([]byte, 64<<10-len("user.a"))})
		}
		e.Xattrs[0].Value = append(e.Xattrs[0].Value, make([]byte, over)...)
		if _, err := new(Order).Next(e); !errors.Is(err, want) {
			t.Errorf("%d over: %v", over, err)
		}
	}
}
