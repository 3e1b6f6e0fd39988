package allocation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/linux/durable"
)

// grants are the resources of a pod's containers, by name, and the pod-level resources.
type grants map[string]corev1.ResourceRequirements

// podLevel is the key of spec.resources, which no container has as its name.
const podLevel = ""

func podLevelOf(pod *corev1.Pod) corev1.ResourceRequirements {
	return *cmp.Or(pod.Spec.Resources.DeepCopy(), &corev1.ResourceRequirements{})
}

// grantsOf returns the resources in the pod's spec.
func grantsOf(pod *corev1.Pod) grants {
	g := grants{podLevel: podLevelOf(pod)}
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			g[list[i].Name] = *list[i].Resources.DeepCopy()
		}
	}
	return g
}

// fit reports whether the pod's spec matches the allocation.
func (g grants) fit(pod *corev1.Pod) bool {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			if r, ok := g[list[i].Name]; ok && !equality.Semantic.DeepEqual(r, list[i].Resources) {
				return false
			}
		}
	}
	return equality.Semantic.DeepEqual(g[podLevel], podLevelOf(pod))
}

// apply returns a copy of the pod with the allocated resources, or the pod itself if they match its spec.
func (g grants) apply(pod *corev1.Pod) *corev1.Pod {
	if g.fit(pod) {
		return pod
	}
	pod = pod.DeepCopy()
	pod.Spec.Resources = nil
	if r := g[podLevel]; len(r.Limits)+len(r.Requests) > 0 {
		pod.Spec.Resources = r.DeepCopy()
	}
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			if r, ok := g[list[i].Name]; ok {
				list[i].Resources = *r.DeepCopy()
			}
		}
	}
	return pod
}

// record is allocation.json.
type record struct {
	Containers grants `json:"containers"`
}

func recordPath(dir, podUID string) string { return filepath.Join(dir, podUID, "allocation.json") }

func readRecord(dir, podUID string) (g grants, found bool, err error) {
	b, err := os.ReadFile(recordPath(dir, podUID))
	// It is empty when the power failed right after it was replaced.
	if errors.Is(err, os.ErrNotExist) || (err == nil && len(b) == 0) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	var rec record
	if err := json.Unmarshal(b, &rec); err != nil {
		return nil, false, fmt.Errorf("read %s: %w", recordPath(dir, podUID), err)
	}
	return rec.Containers, rec.Containers != nil, nil
}

// write replaces the record atomically. The file is deleted with the pod's directory.
func (g grants) write(dir, podUID string) error {
	b, err := json.Marshal(record{Containers: g})
	if err != nil {
		return err
	}
	name := recordPath(dir, podUID)
	if err := os.MkdirAll(filepath.Dir(name), 0o750); err != nil {
		return err
	}
	if err := durable.ReplaceFileNoSync(name, b, 0o600); err != nil {
		return fmt.Errorf("record resource allocation of pod %s: %w", podUID, err)
	}
	return nil
}
