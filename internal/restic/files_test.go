package restic_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

func TestReadFiles(t *testing.T) {
	files := map[string][]byte{"top": nil, "a/b/noise": noise(1, 5<<20), "a/b/zeros": make([]byte, 20<<20)}
	dir := t.TempDir()
	check(t, os.MkdirAll(filepath.Join(dir, "a/b"), 0o700))
	for name, data := range files {
		write(t, dir, name, data)
	}
	repo := initRepository(t, restictest.NewMemory())
	id, _ := backUp(t, repo, dir, restic.ID{})
	check(t, repo.ReadFiles(t.Context(), id, func(ctx context.Context, saved *restic.Files) error {
		for name, want := range files {
			var got bytes.Buffer
			check(t, saved.Copy(ctx, &got, name))
			if !bytes.Equal(got.Bytes(), want) {
				t.Errorf("%s differs, and has %d bytes", name, got.Len())
			}
		}
		for _, name := range []string{"a/b", "a/b/c", "c/d"} {
			if err := saved.Copy(ctx, io.Discard, name); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: %v", name, err)
			}
		}
		return nil
	}))
}
