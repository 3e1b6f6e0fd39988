package secrets

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	// recordFile is in the pod's directory. It has the values of variables, which the runtime stores on the same disk.
	// The files of a Secret volume are only in memory, and are never recorded.
	recordFile = "variables.json"
	// recallTimeout bounds the delay of a pod's first sync.
	recallTimeout = 3 * time.Second
)

// Reader reads a Secret from the API.
type Reader func(ctx context.Context, namespace, name string) (*corev1.Secret, error)

// Record stores the known values that are in a container's environment, a list of NAME=value, in the pod's directory.
// The next agent needs them if the Secret has changed by then.
func (s *Set) Record(dir string, environment []string) error {
	values := map[string]bool{}
	for _, variable := range environment {
		_, value, _ := strings.Cut(variable, "=")
		values[value] = true
	}
	s.mu.Lock()
	used := slices.DeleteFunc(slices.Clone(s.entries), func(e entry) bool { return !values[e.Value] })
	s.mu.Unlock()
	if len(used) == 0 {
		return nil
	}
	recorded, _ := readRecord(dir) // A damaged file is replaced.
	merged := merge(recorded, used)
	if slices.Equal(merged, recorded) {
		return nil
	}
	content, _ := json.Marshal(merged) // Strings always encode.
	return durable.ReplaceFile(filepath.Join(dir, recordFile), content, 0o600)
}

func readRecord(dir string) (entries []entry, err error) {
	content, err := os.ReadFile(filepath.Join(dir, recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &entries)
	}
	return entries, err
}

// Recall learns the values of a pod that an earlier agent has started: the recorded ones, and the present ones. It fails
// only if a later call may succeed.
func (s *Set) Recall(ctx context.Context, pod *corev1.Pod, dir string, read Reader) error {
	recorded, _ := readRecord(dir) // The present values are the best substitute.
	s.add(recorded)
	ctx, cancel := context.WithTimeout(ctx, recallTimeout)
	defer cancel()
	for _, name := range namesOf(pod) {
		secret, err := read(ctx, pod.Namespace, name)
		switch {
		case err == nil:
			s.Add(secret)
		case !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err):
			return err
		}
	}
	return nil
}

// namesOf returns the names of the Secrets that a pod's containers can read.
func namesOf(pod *corev1.Pod) (names []string) {
	for _, c := range containersOf(pod) {
		for _, from := range c.EnvFrom {
			if from.SecretRef != nil {
				names = append(names, from.SecretRef.Name)
			}
		}
		for _, variable := range c.Env {
			if from := variable.ValueFrom; from != nil && from.SecretKeyRef != nil {
				names = append(names, from.SecretKeyRef.Name)
			}
		}
	}
	for _, v := range pod.Spec.Volumes {
		if v.Secret != nil {
			names = append(names, v.Secret.SecretName)
		}
		if v.Projected == nil {
			continue
		}
		for _, source := range v.Projected.Sources {
			if source.Secret != nil {
				names = append(names, source.Secret.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func containersOf(pod *corev1.Pod) []corev1.Container {
	all := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	for _, c := range pod.Spec.EphemeralContainers {
		all = append(all, corev1.Container(c.EphemeralContainerCommon))
	}
	return all
}
