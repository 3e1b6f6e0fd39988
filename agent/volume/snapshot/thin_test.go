package snapshot_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/filetree"
)

// lastContent is a receiver that takes each range as one part.
type lastContent struct{ content []byte }

func (*lastContent) Recall(context.Context, filetree.Entry) ([]filetree.Part, error) { return nil, nil }

func (l *lastContent) Store(_ context.Context, f *os.File, offset, end int64) ([]filetree.Part, error) {
	l.content = make([]byte, end-offset)
	_, err := f.ReadAt(l.content, offset)
	return []filetree.Part{{Offset: offset, Length: end - offset, Sum: filetree.Checksum(l.content)}}, err
}

func TestThinCaptureUploadsWhatChangedAtTheBarrier(t *testing.T) {
	r, _ := smallDisk(t)
	r.fill("a", 300)
	r.startPod()
	receiver := &lastContent{}
	options := snapshot.Options{
		Barrier: "id",
		Upload: func(ctx context.Context, _ string, pass func(context.Context, filetree.Receiver) error) error {
			return pass(ctx, receiver)
		},
	}
	m := r.synchronize()
	m.running.Go(func() {
		trees, release, err := r.CaptureWith(t.Context(), []string{"a"}, options)
		if err != nil {
			t.Error(err)
			return
		}
		defer release()
		if strings.Trim(r.read(trees[0].Dir), "\x00") != "" {
			t.Error("the thin copy has content")
		}
	})
	m.expect(prepare, true)
	// While another node prepares, more changes than the disk could hold a second time.
	changed := strings.Repeat("y", 300*unit)
	r.must(os.WriteFile(filepath.Join(r.local.Path("a"), "file"), []byte(changed), 0o600))
	m.expect(prepare, true)
	m.expect(freeze, true)
	m.expect(thaw, true)
	close(m.requests)
	m.running.Wait()
	if string(receiver.content) != changed {
		t.Error("the receiver lacks the changes")
	}
	r.expectNoCopies()
}
