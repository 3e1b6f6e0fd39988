package persistent

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Gate decides whether a pod may mount a local volume. Mount calls it under the volume's lock, before it looks
// at the volume's directory, and again for running pods after an agent restart. pv was read before the lock was
// taken. An error becomes the pod's FailedMount event, and the pod retries.
type Gate func(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) error

func localID(handle string) string {
	return source{Driver: volumebinding.LocalDriver, Volume: driver.Volume{Handle: handle}}.id()
}

// Locked calls do while no pod can mount or release a local volume. pods is the result of Users. Calls for
// several volumes must be nested in the order of their handles.
func (s *Volumes) Locked(ctx context.Context, handle string, do func(pods []string) error) error {
	unlock, err := s.busy.Lock(ctx, localID(handle))
	if err != nil {
		return err
	}
	defer unlock()
	return do(s.Users(handle))
}

// Users returns the sorted UIDs of the pods that have mounted a local volume, or are mounting it.
func (s *Volumes) Users(handle string) []string {
	var pods []string
	for _, at := range s.users(localID(handle), "") {
		pods = append(pods, at.pod)
	}
	slices.Sort(pods)
	return slices.Compact(pods)
}

// DirectoryUsers returns the UIDs of the pods that mount a hostPath or static local PersistentVolume with a selected path.
func (s *Volumes) DirectoryUsers(selected func(path string) bool) (pods []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, r := range s.records {
		isDirectory := r.Driver == localDriver || r.Driver == hostPathDriver
		if isDirectory && !r.Volume.ReadOnly && selected(filepath.Clean(r.Volume.Handle)) {
			pods = append(pods, at.pod)
		}
	}
	return pods
}

// Writable reports whether a pod can write to a local volume without passing the checks of Mount again. Records
// outlast a reboot, so a user may be a pod that only waits for the volume's data. running reports whether a pod
// may have a running container.
func (s *Volumes) Writable(handle string, running func(podUID string) bool) bool {
	return slices.ContainsFunc(s.users(localID(handle), ""), func(at mountKey) bool {
		return s.isReady(at) || running(at.pod)
	})
}

func (s *Volumes) isReady(at mountKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.records[at]
	return r != nil && r.ready
}

// admit returns why a pod cannot mount a local volume yet.
func (s *Volumes) admit(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) error {
	if _, waiting := pv.Annotations[localvolume.AnnotationSource]; waiting {
		from, _ := localvolume.SourceOf(pv)
		origin := "a backup"
		switch {
		case from.Snapshot != "":
			origin = "a snapshot"
		case from.Volume != "":
			origin = "the volume that it clones"
		case from.Trash != "":
			origin = "the trash"
		}
		return fmt.Errorf("PVC %s is waiting for its data from %s; the PVC's events show the progress", pv.Spec.ClaimRef.Name, origin)
	}
	if s.cfg.Gate == nil {
		return nil
	}
	return s.cfg.Gate(ctx, pod, pv)
}
