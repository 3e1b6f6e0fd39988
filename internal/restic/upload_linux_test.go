package restic_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
	"github.com/musterhq/muster/internal/testing/poll"
)

// thinBackup saves a tree from a new thin copy, and returns how many bytes the Upload has read. It calls change between
// the Upload and the last pass.
func thinBackup(t *testing.T, repo *restic.Repository, source string, parent restic.ID, change func()) (tree restic.ID, read int64) {
	memory := budget.Open(t.Context())
	defer memory.Close()
	mirror := filetree.Mirror{Source: source, Copy: t.TempDir(), Settle: 10 * time.Millisecond, Thin: filetree.NewThin(memory)}
	upload, err := repo.NewUpload(t.Context(), parent, func(restic.Progress) {})
	check(t, err)
	defer upload.Close()
	check(t, upload.Round(t.Context(), func(ctx context.Context, to filetree.Receiver) error {
		stats, err := mirror.Upload(ctx, to)
		read = stats.Uploaded
		return err
	}))
	change()
	_, err = mirror.SyncFrozen(t.Context())
	check(t, err)
	tree, err = repo.SaveThinTree(t.Context(), mirror.Copy, mirror.Describe, parent, func(restic.Progress) {})
	check(t, err)
	return tree, read
}

func TestUploadReadsOnlyFilesThatChanged(t *testing.T) {
	repo, err := restic.Init(t.Context(), restictest.NewMemory(), "RANDOM")
	check(t, err)
	source := t.TempDir()
	// write keeps the size and the mtime.
	write := func(name string, content byte) {
		path := filepath.Join(source, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, errors.Join(os.WriteFile(path, bytes.Repeat([]byte{content}, 3<<20), 0o644), os.Chtimes(path, time.Time{}, time.Unix(1, 0))))
	}
	for _, name := range []string{"a/b/one", "a/c/two", "three"} {
		write(name, 1)
	}
	var tree restic.ID
	poll.True(t, "a backup reads nothing, and saves the same tree", func() bool {
		parent := tree
		var read int64
		tree, read = thinBackup(t, repo, source, parent, func() {})
		return read == 0 && tree == parent
	})
	for content := byte(2); content < 5; content++ {
		var read int64
		tree, read = thinBackup(t, repo, source, tree, func() { write("a/c/two", content) })
		restored := t.TempDir()
		check(t, repo.RestoreTree(t.Context(), tree, restored, func(restic.Progress) {}))
		for name, want := range map[string]byte{"a/c/two": content, "three": 1} {
			got, err := os.ReadFile(filepath.Join(restored, name))
			if err != nil || !bytes.Equal(got, bytes.Repeat([]byte{want}, 3<<20)) || read > 3<<20 {
				t.Errorf("%s does not consist of %d, or too much was read: %d bytes, %v", name, want, read, err)
			}
		}
	}
}
