package volumes

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/seed"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// seedFiles updates the seeded files in the volumes among paths. It reports all errors, and returns those of missing files.
func (s *Set) seedFiles(ctx context.Context, pod *corev1.Pod, paths map[string]string) (missing error) {
	for _, seeded := range dockercompat.SeededFiles(pod.Annotations, &pod.Spec) {
		file := seed.File{Volume: paths[seeded.Mount.Name], Path: seeded.Mount.SubPath}
		if file.Volume == "" {
			continue
		}
		err := s.seedFile(ctx, pod, seeded, file)
		if err == nil || ctx.Err() != nil {
			continue
		}
		err = fmt.Errorf("seed %s: %w", seeded.Mount.MountPath, err)
		s.Event(pod, corev1.EventTypeWarning, "FailedMount", "%v", err)
		if !file.Exists() {
			missing = errors.Join(missing, err)
		}
	}
	return errors.Join(missing, ctx.Err())
}

func (s *Set) seedFile(ctx context.Context, pod *corev1.Pod, seeded dockercompat.SeededFile, file seed.File) (err error) {
	file.Source, err = volume.SeedSource(ctx, pod, &seeded.Source, s.Cache)
	if err != nil {
		return err
	}
	saved, err := file.Update()
	if saved != "" {
		s.Event(pod, corev1.EventTypeNormal, dockercompat.ReasonFileReplaced, // A warning would pass for the cause of a slow start.
			"An edit has replaced %s, which container %s had changed; volume %s keeps the container's version as %s",
			seeded.Mount.MountPath, seeded.Container, seeded.Mount.Name, saved)
	}
	return err
}
