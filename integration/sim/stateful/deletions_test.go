package stateful_test

import (
	"archive/tar"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
)

// remedies are what the user does after a deletion.
const remedies = "undo undo trash trash backup backup nothing purge"

// claim returns the name of the database's PVC, or "".
func (w *world) claim() string {
	if claims := list[*corev1.PersistentVolumeClaim](w); len(claims) > 0 {
		return claims[0].Name
	}
	return ""
}

func (w *world) deleteNamespace(remedy string) error {
	return w.lose(remedy, "namespace/"+w.namespace, func(string) error {
		err := sdk.Delete[*corev1.Namespace](w.ctx, w.Client, "", w.namespace, sdk.DeleteOptions{})
		w.await("the namespace remains", func() bool {
			_, err := sdk.Get[*corev1.Namespace](w.ctx, w.Client, "", w.namespace)
			return apierrors.IsNotFound(err)
		})
		return err
	})
}

// deleteClaim deletes the PVC while it is in use, and then the workloads that keep it.
func (w *world) deleteClaim(remedy string) error {
	return w.lose(remedy, "pvc/"+w.claim(), func(claim string) error {
		keepsClaim := func(p *corev1.Pod) bool { return p.Spec.NodeName != "" && p.DeletionTimestamp == nil }
		if !slices.ContainsFunc(w.podsOf(database), keepsClaim) {
			w.release() // A StatefulSet would immediately replace an unused PVC with an empty one.
		}
		err := sdk.Delete[*corev1.PersistentVolumeClaim](w.ctx, w.Client, w.namespace, claim, sdk.DeleteOptions{})
		time.Sleep(pause)
		w.write()
		w.release()
		w.await("the PVC remains", func() bool { return w.claim() == "" })
		return err
	})
}

// release deletes the workloads that mount the PVC, if they exist.
func (w *world) release() {
	_ = w.deleteWorkload(database)
	if w.Has("shared") {
		_ = w.deleteWorkload(task)
	}
}

// down repeats the command for as long as a fault makes it fail.
func (w *world) down(remedy string) error {
	if !w.Has("compose") {
		return errInapplicable
	}
	return w.lose(remedy, "", func(string) error {
		w.await("the PVC remains", func() bool { return w.compose("down", "--volumes") == nil && w.claim() == "" })
		return nil
	})
}

// overwrite imports an archive without records. Its first attempt meets a database that is still stopping.
func (w *world) overwrite(remedy string) error {
	var archive strings.Builder
	writer := tar.NewWriter(&archive)
	w.check(writer.WriteHeader(&tar.Header{Name: "imported", Mode: 0o644, Uid: os.Getuid(), Gid: os.Getgid()}))
	w.check(writer.Close())
	return w.lose(remedy, "", func(claim string) error {
		w.release()
		w.await("the import fails", func() bool { return w.muster(archive.String(), "volume", "import", claim, "-", "--overwrite") == nil })
		return nil
	})
}

// lose removes the volume's data, applies a remedy, and deploys the database again. An undo reverts the deletion of
// object, or the latest command if object is empty.
func (w *world) lose(remedy, object string, remove func(claim string) error) error {
	claim := w.claim()
	if claim == "" {
		return errInapplicable
	}
	if err := remove(claim); err != nil || w.failed() {
		return err
	}
	began := time.Now()
	restored, err := w.revert(remedy, object, claim, w.beginReplacement())
	if err == nil && restored != nil && w.claim() == "" {
		err = errors.New("the PVC was not restored")
	}
	if err != nil {
		if restored != nil && !w.disturbedSince(began) {
			w.violate("progress", "the data does not come back: %v", err)
		}
		restored = nil
	}
	w.endReplacement(restored)
	_ = w.deploy(database) // The script's end checks that the database starts.
	return err
}

// revert applies a remedy, and returns the database whose records the remedy promises, or nil.
func (w *world) revert(remedy, object, claim string, last *process) (*process, error) {
	switch remedy {
	case "undo":
		return last, w.muster("", strings.Fields("undo --yes "+object)...)
	case "trash":
		return last, w.muster("", "volume", "trash", "restore", claim, "--overwrite")
	case "backup":
		return w.backup.last, w.restoreBackup()
	case "purge":
		return nil, w.purge()
	}
	return nil, nil
}

// restoreBackup brings back a missing task as it was in the backup.
func (w *world) restoreBackup() error {
	if w.TaskKind() != "" {
		if _, err := w.workloads(task).Get(w.ctx, w.namespace, task); apierrors.IsNotFound(err) {
			w.Versions[task] = 1
			w.locked(func() { w.finished = maps.Clone(w.backup.finished) })
		}
	}
	return w.muster("", "backup", "restore")
}

// export returns the names of the files in a PVC.
func (w *world) export(claim string) (names []string) {
	out, err := w.output("", "volume", "export", claim, "-")
	for archive := tar.NewReader(strings.NewReader(out)); err == nil; {
		var header *tar.Header
		if header, err = archive.Next(); err == nil {
			names = append(names, path.Base(header.Name))
		}
	}
	if !errors.Is(err, io.EOF) {
		w.violate("recoverable", "the export of %s failed: %v", claim, err)
	}
	return names
}
