// Package dedup decodes pods and nodes so that their equal parts share memory.
//
// The replicas of a workload differ in only a few fields, and most of a decoded pod's size is in the others: labels,
// environment variables, resources, probes and tolerations. Those fields are decoded once. The sets of fields below
// affect only how much is shared, never the result.
package dedup

import (
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Field numbers of Kubernetes' generated.proto files.
const (
	metadataField                                      = 1
	uidField, managedFieldsField                       = 5, 17
	volumesField, containersField, initContainersField = 1, 2, 20
	containerStatusesField, initContainerStatusesField = 8, 10
)

// The fields that usually differ between replicas, or between machines of one type.
const (
	ownMetadata        fieldSet = 1<<1 | 1<<5 | 1<<6 | 1<<8 | 1<<9                // name, uid, resourceVersion and the timestamps
	ownNodeMetadata    fieldSet = ownMetadata | 1<<11 | 1<<12                     // also labels and annotations
	ownPodSpec         fieldSet = 1<<10 | 1<<16                                   // nodeName, hostname
	ownVolume          fieldSet = 1 << 1                                          // name, which is random for the ServiceAccount token
	ownContainer       fieldSet = 1 << 9                                          // volumeMounts, which repeat that name
	ownPodStatus       fieldSet = 1<<2 | 1<<5 | 1<<6 | 1<<7 | 1<<12 | 1<<16       // conditions, startTime and the addresses
	ownContainerStatus fieldSet = 1<<2 | 1<<3 | 1<<5 | 1<<8 | 1<<12               // the states, restartCount, containerID, volumeMounts
	ownNodeStatus      fieldSet = 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<9 | 1<<10 // from conditions to volumesAttached
)

// Decoder decodes Kubernetes' protobuf encoding, and omits metadata.managedFields. The objects must not be modified,
// and do not refer to the encoding. The zero value is ready to use, but not for concurrent use.
type Decoder struct {
	metadata        templates[metav1.ObjectMeta, *metav1.ObjectMeta]
	podSpec         templates[corev1.PodSpec, *corev1.PodSpec]
	volume          templates[corev1.Volume, *corev1.Volume]
	container       templates[corev1.Container, *corev1.Container]
	podStatus       templates[corev1.PodStatus, *corev1.PodStatus]
	containerStatus templates[corev1.ContainerStatus, *corev1.ContainerStatus]
	nodeStatus      templates[corev1.NodeStatus, *corev1.NodeStatus]
	parts           [3][]byte // reused buffers; see split
}

// Pod decodes a pod.
func (d *Decoder) Pod(raw []byte) (*corev1.Pod, error) {
	metadata, spec, status, err := d.split(raw)
	p := new(corev1.Pod)
	return p, cmp.Or(err,
		d.metadata.decode(&p.ObjectMeta, metadata, ownMetadata, 1<<managedFieldsField),
		d.podSpec.decode(&p.Spec, spec, ownPodSpec, 1<<volumesField|1<<containersField|1<<initContainersField),
		d.volume.decodeList(&p.Spec.Volumes, spec, volumesField, ownVolume),
		d.container.decodeList(&p.Spec.Containers, spec, containersField, ownContainer),
		d.container.decodeList(&p.Spec.InitContainers, spec, initContainersField, ownContainer),
		d.podStatus.decode(&p.Status, status, ownPodStatus, 1<<containerStatusesField|1<<initContainerStatusesField),
		d.containerStatus.decodeList(&p.Status.ContainerStatuses, status, containerStatusesField, ownContainerStatus),
		d.containerStatus.decodeList(&p.Status.InitContainerStatuses, status, initContainerStatusesField, ownContainerStatus),
	)
}

// Node decodes a node.
func (d *Decoder) Node(raw []byte) (*corev1.Node, error) {
	metadata, spec, status, err := d.split(raw)
	n := new(corev1.Node)
	return n, cmp.Or(err,
		d.metadata.decode(&n.ObjectMeta, metadata, ownNodeMetadata, 1<<managedFieldsField),
		n.Spec.Unmarshal(spec),
		d.nodeStatus.decode(&n.Status, status, ownNodeStatus, 0),
	)
}

// split returns an object's three fields, which are valid until the next call. Protobuf allows a field to occur
// several times, and concatenating the occurrences of a message merges them.
func (d *Decoder) split(raw []byte) (metadata, spec, status []byte, err error) {
	for i := range d.parts {
		values, err := appendValues(make([][]byte, 0, 2), raw, metadataField+protowire.Number(i))
		if err != nil {
			return nil, nil, nil, err
		}
		d.parts[i] = d.parts[i][:0]
		for _, value := range values {
			d.parts[i] = append(d.parts[i], value...)
		}
	}
	return d.parts[0], d.parts[1], d.parts[2], nil
}

// UID returns the UID of an encoded object, or "" if it has none.
func UID(raw []byte) types.UID {
	for _, number := range [...]protowire.Number{metadataField, uidField} {
		values, err := appendValues(make([][]byte, 0, 2), raw, number)
		if err != nil || len(values) == 0 {
			return ""
		}
		raw = values[0]
	}
	return types.UID(raw)
}
