package admission

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/batch"
)

// The controllers and the scheduler keep every pod decoded, usually in the process that holds the datastore. One workload
// can ask for thousands of copies of its template, so the limit on one object does not bound that memory.
const (
	// largePodBytes is the memory from which a pod is large. An ordinary pod takes less than a tenth of that.
	largePodBytes = 256 << 10
	// maxLargePodBytes bounds the large pods of a namespace together.
	maxLargePodBytes = 256 << 20
)

// checkLargePods rejects a large pod if its namespace already has many. Concurrent requests can exceed the limit by a few pods.
func checkLargePods(r *Request) error {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok || r.Operation != Create || pod.Size()*batch.Expansion < largePodBytes {
		return nil
	}
	value, err := pod.Marshal()
	if err != nil {
		return err
	}
	own := largePodMemory(value)
	if own == 0 {
		return nil
	}
	total := own
	for found := range r.View.List("pods", r.Namespace) {
		total += largePodMemory(found.Value)
		if total > maxLargePodBytes {
			return r.deny(fmt.Sprintf("the pod takes %d KiB of a server's memory, and the namespace's pods above %d KiB have reached "+
				"their limit of %d MiB: use fewer replicas, or move data from the pod template into ConfigMaps",
				own>>10, largePodBytes>>10, maxLargePodBytes>>20))
		}
	}
	return nil
}

// largePodMemory returns the memory of an encoded pod when it is decoded, or 0 unless the pod is large.
func largePodMemory(value []byte) int {
	if len(value)*batch.Expansion < largePodBytes {
		return 0
	}
	memory := bounded.Encoded{Object: (*corev1.Pod)(nil), Value: value}.Memory()
	if memory < largePodBytes {
		return 0
	}
	return memory
}
