package transfer

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// waitingDir, in a pod's directory, has an empty file for each volume whose import the pod waits for.
const waitingDir = "imports"

var (
	errHeld         = errors.New("the volume is waiting for `muster restore` to replace its data")
	errAwaitsImport = errors.New("the volume is waiting for `muster volume import` to finish")
	errImportFailed = errors.New("the pod waited for `muster volume import`, which failed. Scale the workload to zero and repeat " +
		"the import, or recreate the pod to start with the volume's previous content, which may be empty")
)

// Gate implements persistent.Gate. It keeps pods off a volume during an import or a restore, and then defers to Replicas. A pod
// that has waited starts only with imported data, because a database would initialize an empty volume.
func (s *Service) Gate(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) error {
	if pv.Annotations[localvolume.AnnotationHeld] != "" {
		return errHeld
	}
	if err := s.awaitImport(string(pod.UID), pv.Spec.CSI.VolumeHandle); err != nil {
		return err
	}
	return s.cfg.Replicas.Gate(ctx, pod, pv)
}

func (s *Service) waitingFile(pod, handle string) string {
	return filepath.Join(s.cfg.PodsDir, pod, waitingDir, handle)
}

// awaitImport records the wait on the disk, because an import also fails when the agent is killed.
func (s *Service) awaitImport(pod, handle string) error {
	s.gate.Lock()
	defer s.gate.Unlock()
	file := s.waitingFile(pod, handle)
	info, err := os.Lstat(file)
	waited := err == nil && info.Mode().IsRegular()
	_, busy := s.importing.Load(handle)
	switch {
	case busy && waited:
		return errAwaitsImport
	case busy:
		return errors.Join(errAwaitsImport, os.MkdirAll(filepath.Dir(file), 0o750), durable.ReplaceFile(file, nil, 0o600))
	case waited:
		return errImportFailed
	}
	return nil
}

// finish ends an import's reservation. A file that cannot be removed only makes the user recreate its pod.
func (s *Service) finish(handle string, imported bool) {
	s.gate.Lock()
	defer s.gate.Unlock()
	s.importing.Delete(handle)
	if !imported {
		return
	}
	pods, _ := os.ReadDir(s.cfg.PodsDir)
	for _, pod := range pods {
		_ = os.Remove(s.waitingFile(pod.Name(), handle))
	}
}
