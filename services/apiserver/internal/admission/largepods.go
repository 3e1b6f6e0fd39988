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
	// defaultLargePodsLimit bounds the large pods of a namespace together. Finished and terminating pods take memory too.
	defaultLargePodsLimit = 256 << 20
	// annotationLargePodsLimit replaces that limit. The roles edit and admin cannot change their Namespace.
	annotationLargePodsLimit = "muster.io/large-pods-limit"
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
	limit, err := largePodsLimit(r)
	if err != nil {
		return err
	}
	total := int64(own)
	for found := range r.View.List("pods", r.Namespace) {
		total += int64(largePodMemory(found.Value))
		if total > limit {
			return r.deny(fmt.Sprintf("the pod takes %d KiB of a server's memory, and the namespace's pods above %d KiB have reached "+
				"their limit of %d MiB: delete finished pods, move data from the pod template into ConfigMaps, "+
				"or raise the limit with the namespace's annotation %s", own>>10, largePodBytes>>10, limit>>20, annotationLargePodsLimit))
		}
	}
	return nil
}

// largePodsLimit returns the limit of the request's namespace, in bytes.
func largePodsLimit(r *Request) (int64, error) {
	found, ok := r.View.Peek("namespaces", "", r.Namespace)
	if !ok {
		return defaultLargePodsLimit, nil
	}
	namespace := decodeFound[corev1.Namespace](found, true)
	if namespace == nil || namespace.Annotations[annotationLargePodsLimit] == "" {
		return defaultLargePodsLimit, nil
	}
	limit, err := bounded.Quantity(namespace.Annotations[annotationLargePodsLimit])
	if err != nil {
		return 0, r.deny(fmt.Sprintf("the namespace's annotation %s must be a quantity, such as 1Gi: %v", annotationLargePodsLimit, err))
	}
	return limit.Value(), nil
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
