package view

import (
	"bytes"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

var (
	// name, resources, restartPolicy
	containerMask = wire.Mask{1: {}, 8: {}, 24: {}}
	// name, state, lastState, ready, restartCount, started, volumeMounts
	containerStatusMask = wire.Mask{1: {}, 2: {1: {}, 2: {0: nil}, 3: {}}, 3: {}, 4: {}, 5: {}, 9: {}, 12: {}}
	// replicaMask has the fields of a pod's item and cells that are usually equal in all pods of a workload.
	replicaMask = wire.Mask{
		// deletionTimestamp, labels, ownerReferences (kind, name, controller)
		1: {9: {}, 11: {}, 13: {1: {}, 3: {}, 6: {}}},
		// containers, restartPolicy, initContainers, readinessGates, overhead, resources
		2: {2: containerMask, 3: {}, 20: containerMask, 28: {}, 32: {}, 40: {}},
		// phase, conditions (type, status, reason), reason, containerStatuses, initContainerStatuses
		3: {1: {}, 2: {1: {}, 2: {}, 5: {}}, 4: {}, 8: containerStatusMask, 10: containerStatusMask},
	}
	// instanceMask has the others: creationTimestamp; nodeName; podIP, nominatedNodeName, podIPs.
	instanceMask = wire.Mask{1: {8: {}}, 2: {10: {}}, 3: {6: {}, 11: {}, 12: {}}}
	// crdMask has the metadata and the status.
	crdMask = wire.Mask{1: {}, 3: {}}

	podReaders = sync.Pool{New: func() any { return &podReader{} }}
)

// podReader decodes only those fields of pods that items and cells depend on. Decoding whole pods would take
// most of the time of a first response.
type podReader struct {
	value, selected []byte
	// replica is the last pod's fields in replicaMask, and encoded is their encoding.
	replica *corev1.Pod
	encoded []byte
}

// outlinePod returns the fields in the masks. The pod must not be modified, because it shares replica's fields.
func outlinePod(e *state.Entry) (*corev1.Pod, bool) {
	r := podReaders.Get().(*podReader)
	defer podReaders.Put(r)
	r.value = e.AppendValue(r.value[:0])
	r.selected = replicaMask.Append(r.selected[:0], r.value)
	if r.replica == nil || !bytes.Equal(r.selected, r.encoded) {
		replica := &corev1.Pod{}
		if replica.Unmarshal(r.selected) != nil {
			return nil, false
		}
		r.replica, r.encoded = replica, append(r.encoded[:0], r.selected...)
	}
	pod := *r.replica
	r.selected = instanceMask.Append(r.selected[:0], r.value)
	return &pod, pod.Unmarshal(r.selected) == nil
}

// outlineCRD returns a CRD without its spec, whose decoded schemas take 25 times their size.
func outlineCRD(e *state.Entry) (*apiextensionsv1.CustomResourceDefinition, bool) {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	err := crd.Unmarshal(crdMask.Append(nil, e.Value()))
	return crd, err == nil
}

// isScheduled reports whether a pod has a node, without decoding the pod. e may be nil.
func isScheduled(e *state.Entry) bool {
	if e == nil {
		return false
	}
	const spec, nodeName = 2, 10
	r := podReaders.Get().(*podReader)
	defer podReaders.Put(r)
	r.value = e.AppendValue(r.value[:0])
	node, err := wire.Field(r.value, spec, nodeName)
	return err == nil && len(node) > 0
}
