package trash_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/agent/volume/trash"
	"github.com/musterhq/muster/internal/model/localvolume"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// live is node.volume for a volume that is captured.
func (n *node) live(name string) *corev1.PersistentVolume {
	pv := n.volume(name)
	pv.UID = types.UID(name)
	pv.Spec.ClaimRef.UID = types.UID(name)
	return pv
}

func (n *node) captures(volumes ...*corev1.PersistentVolume) trash.Captures {
	manager := snapshot.New(snapshot.Config{
		Local: n.local, Space: n.keeper, Logger: slog.New(slog.DiscardHandler),
		Users: func(string) ([]string, bool) { return nil, true },
	})
	return trash.Captures{Trash: n.Trash, Snapshots: manager, Volumes: func() []*corev1.PersistentVolume { return volumes }}
}

// firstFailed is the first of the revisions that count as failed.
const firstFailed = 100

func requestFor(revision int32, volumes ...*corev1.PersistentVolume) *trashv1.CaptureVolumesRequest {
	r := &trashv1.CaptureVolumesRequest{}
	for _, pv := range volumes {
		r.Volumes = append(r.Volumes, &trashv1.CapturedVolume{Uid: string(pv.UID), Moment: &trashv1.Moment{Id: "moment", Revision: revision, Failed: revision >= firstFailed}})
	}
	return r
}

func (n *node) capture(revision int32, volumes ...*corev1.PersistentVolume) trashv1.Decline {
	n.Helper()
	response, err := n.captures(volumes...).CaptureVolumes(n.Context(), requestFor(revision, volumes...))
	n.must(err)
	time.Sleep(time.Second)
	return response.GetDeclined()
}

func (n *node) needsFullCopies() {
	n.must(os.MkdirAll(n.local.Dir, 0o711))
	if n.local.SharesBlocks() {
		n.Skip("copies take no space in the temporary directory")
	}
}

func TestCaptureKeepsTheDataOfItsInstant(t *testing.T) {
	simulate(t, func(n *node) {
		data, empty := n.live("data"), n.live("empty")
		n.must(os.Remove(filepath.Join(n.local.Path("empty"), "file")))
		n.capture(6, data, empty)
		n.fill(n.local.Path("data"), "migrated")
		n.restart(7)
		entries := n.entries()
		if len(entries) != 2 || !entries[0].GetTime().AsTime().Equal(entries[1].GetTime().AsTime()) {
			n.Fatalf("entries: %v", entries)
		}
		for _, e := range entries {
			content, _ := os.ReadFile(filepath.Join(e.GetPath(), "file"))
			isEmpty := e.GetClaim().GetName() == "empty"
			if e.GetReason() != trashv1.Reason_REASON_CAPTURED || e.GetMoment().GetRevision() != 6 || e.GetEmpty() != isEmpty {
				n.Errorf("entry: %v", e)
			}
			if !isEmpty && string(content[:5]) != "data " {
				n.Errorf("the entry has %.10q", content)
			}
		}
	})
}

func TestAPVCKeepsTheCapturesOfItsLastRevisions(t *testing.T) {
	simulate(t, func(n *node) {
		n.locked(func() { n.spacious = true })
		n.capture(1, n.live("other"))
		for _, revision := range []int32{2, 3, 4, 5, 6, 7, 7, 7} {
			n.capture(revision, n.live("data"))
		}
		var got string
		for _, e := range n.entries() {
			got += strconv.Itoa(int(e.GetMoment().GetRevision()))
		}
		if got != "134567" {
			n.Errorf("the revisions are %s", got)
		}
	})
}

func TestFailedRevisionsDoNotDisplaceTheLastGoodCapture(t *testing.T) {
	simulate(t, func(n *node) {
		n.locked(func() { n.spacious = true })
		for _, revision := range []int32{1, 2, 100, 101, 102, 103, 104, 105} {
			n.capture(revision, n.live("data"))
		}
		var got []int32
		for _, e := range n.entries() {
			got = append(got, e.GetMoment().GetRevision())
		}
		if !slices.Equal(got, []int32{1, 2, 103, 104, 105}) {
			n.Errorf("the revisions are %v", got)
		}
	})
}

func TestCapturesGiveWayFirst(t *testing.T) {
	simulate(t, func(n *node) {
		n.needsFullCopies()
		n.delete("deleted")
		n.capture(1, n.live("data"))
		n.locked(func() { n.foreign = 13 * mib })
		time.Sleep(time.Minute)
		n.expect("deleted !data", 1)
		if len(n.warnings) > 0 {
			n.Errorf("warnings: %q", n.warnings)
		}
	})
}

func TestCaptureDisplacesOnlyEarlierCapturesOfItsPVCs(t *testing.T) {
	simulate(t, func(n *node) {
		n.needsFullCopies()
		n.delete("deleted")
		data, other := n.live("data"), n.live("other")
		n.capture(1, data)
		n.locked(func() { n.foreign = 10 * mib })
		if got := n.capture(1, other); got != trashv1.Decline_DECLINE_NO_SPACE {
			n.Errorf("declined: %v", got)
		}
		n.expect("deleted data", 2)
		n.capture(2, data)
		n.expect("deleted !data data", 2)
	})
}

func TestACopyNeverEvictsFromTheTrash(t *testing.T) {
	simulate(t, func(n *node) {
		n.needsFullCopies()
		n.delete("deleted")
		manager := n.captures(n.live("data")).Snapshots
		n.locked(func() { n.foreign = 12 * mib })
		_, err := manager.CaptureInto(n.Context(), map[string]string{"data": n.local.Staging()}, space.Spare, "")
		if err == nil || manager.Problem() != nil {
			n.Errorf("error: %v; the node's problem: %v", err, manager.Problem())
		}
		n.expect("deleted", 1)
	})
}

func TestCaptureIsDeclined(t *testing.T) {
	simulate(t, func(n *node) {
		data, unkept, waiting, missing := n.live("data"), n.live("unkept"), n.live("waiting"), n.live("missing")
		unkept.Annotations[localvolume.AnnotationTrashDays] = "0"
		localvolume.SetSource(waiting, localvolume.Source{Snapshot: "s"})
		n.must(n.local.Delete("missing"))
		got := []trashv1.Decline{n.capture(1, data, unkept), n.capture(1, data, waiting), n.capture(1, data, missing), n.capture(1, data, data)}
		n.restart(0)
		got = append(got, n.capture(1, data))
		const disabled, noData = trashv1.Decline_DECLINE_DISABLED, trashv1.Decline_DECLINE_NO_DATA
		if !slices.Equal(got, []trashv1.Decline{disabled, noData, noData, noData, disabled}) {
			n.Errorf("declined: %v", got)
		}
		n.expect("", 3)
	})
}

func TestALargeCopyNeedsForce(t *testing.T) {
	simulate(t, func(n *node) {
		n.needsFullCopies()
		n.locked(func() { n.spacious = true })
		data := n.live("data")
		allocate(n.T, filepath.Join(n.local.Path("data"), "large"), 1<<30)
		r := requestFor(1, data)
		r.DryRun = true
		for force, want := range map[bool]trashv1.Decline{false: trashv1.Decline_DECLINE_EXPENSIVE, true: trashv1.Decline_DECLINE_UNSPECIFIED} {
			r.Force = force
			if response, err := n.captures(data).CaptureVolumes(n.Context(), r); err != nil || response.GetDeclined() != want {
				n.Errorf("force %v: %v, %v", force, response, err)
			}
		}
		if entries := n.entries(); len(entries) > 0 {
			n.Errorf("a dry run has created %v", entries)
		}
	})
}

func allocate(t *testing.T, path string, size int64) {
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, size); err != nil {
		t.Fatal(err)
	}
}

func TestAnInterruptedCaptureLeavesNoEntry(t *testing.T) {
	simulate(t, func(n *node) {
		n.capture(1, n.live("data"))
		e := n.entries()[0]
		n.stop()
		n.must(os.Rename(e.GetPath(), n.local.Staging()), n.local.Clean())
		n.restart(7)
		n.expect("", 1)
	})
}
