// Package attachdetach creates and deletes the VolumeAttachments that a CSI driver's external attacher acts
// on, and reports the attached volumes in each Node's status. "Attaching volumes" in ../DESIGN.md explains why
// it is safe with stale caches.
package attachdetach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/services/controllermanager/podgc"
)

const (
	// managedAnnotation marks the Nodes whose agent reports status.volumesInUse.
	managedAnnotation = "volumes.kubernetes.io/controller-managed-attach-detach"
	// attachTimeout is how long an attacher may be silent before the pods get a warning.
	attachTimeout = time.Minute
)

// Observed is the input of Decide: the state of one node.
type Observed struct {
	// Node is nil if the Node does not exist.
	Node *corev1.Node
	// Quarantine is how much longer the agent of a deleted Node may register it again.
	Quarantine time.Duration
	// Wanted are the volumes that the node's pods need attached.
	Wanted []Wanted
	// Attachments are the node's VolumeAttachments, by volume ID.
	Attachments map[corev1.UniqueVolumeName]*storagev1.VolumeAttachment
	// Holders returns nil unless another node has the volume.
	Holders func(Volume) *Holders
	Now     time.Time
}

// Holders describes the use of a volume on other nodes.
type Holders struct {
	Pods []*corev1.Pod
	// Nodes omits the deleted Nodes.
	Nodes []*corev1.Node
}

// Wanted is a volume with the node's pods that use it.
type Wanted struct {
	Volume
	Pods []*corev1.Pod
}

// Event to record for a pod.
type Event struct {
	Pod     *corev1.Pod
	Message string
}

// Plan is the next step for a node.
type Plan struct {
	Attach []Wanted
	Detach []*storagev1.VolumeAttachment
	// Attached is the Node's desired status.volumesAttached.
	Attached []corev1.AttachedVolume
	// Succeeded are the events to record once Attached is stored. Failed explain why pods are waiting.
	Succeeded, Failed []Event
	// RequeueAfter is the time until an attachment times out or the quarantine ends, or 0.
	RequeueAfter time.Duration
}

// Decide plans the next step for a node, and modifies no object.
func Decide(o Observed) Plan {
	d := &decision{Observed: o, RequeueAfter: o.Quarantine}
	wanted := map[corev1.UniqueVolumeName]bool{}
	for _, w := range o.Wanted {
		wanted[w.ID()] = true
		if o.Node != nil && managed(o.Node) {
			d.attach(w)
		}
	}
	for id, attachment := range o.Attachments {
		switch {
		case attachment.DeletionTimestamp != nil:
		case !wanted[id] && !o.inUse(id):
			d.Detach = append(d.Detach, attachment)
		case attachment.Status.Attached:
			d.Attached = append(d.Attached, corev1.AttachedVolume{Name: id})
		}
	}
	slices.SortFunc(d.Attached, func(a, b corev1.AttachedVolume) int { return cmp.Compare(a.Name, b.Name) })
	return d.Plan
}

// inUse reports whether the node may have the volume mounted. No timeout overrides the node's report, because
// an unreachable node may still be writing. A Node that was just registered again has no report yet.
func (o Observed) inUse(id corev1.UniqueVolumeName) bool {
	if o.Node == nil {
		return o.Quarantine > 0
	}
	return !podgc.OutOfService(o.Node) && (!managed(o.Node) || slices.Contains(o.Node.Status.VolumesInUse, id))
}

func managed(node *corev1.Node) bool { return metav1.HasAnnotation(node.ObjectMeta, managedAnnotation) }

type decision struct {
	Observed
	Plan
}

func (d *decision) attach(w Wanted) {
	attachment, driver := d.Attachments[w.ID()], w.Spec.CSI.Driver
	switch {
	case attachment == nil:
		d.create(w)
	case attachment.DeletionTimestamp != nil:
		if e := attachment.Status.DetachError; e != nil {
			d.Failed = append(d.Failed, w.failure(fmt.Sprintf("CSI driver %s must detach the volume first: %s", driver, e.Message))...)
		} else {
			d.await(w, "detach", attachment.DeletionTimestamp.Time)
		}
	case attachment.Status.Attached:
		if !slices.Contains(d.Node.Status.VolumesAttached, corev1.AttachedVolume{Name: w.ID()}) {
			d.Succeeded = append(d.Succeeded, w.events(fmt.Sprintf("AttachVolume.Attach succeeded for volume %q", w.Name))...)
		}
	case attachment.Status.AttachError != nil:
		d.Failed = append(d.Failed, w.failure(fmt.Sprintf("CSI driver %s: %s", driver, attachment.Status.AttachError.Message))...)
	default:
		d.await(w, "attach", attachment.CreationTimestamp.Time)
	}
}

func (d *decision) create(w Wanted) {
	if w.exclusive() {
		if holders := d.Holders(w.Volume); holders != nil {
			for _, pod := range w.Pods {
				d.Failed = append(d.Failed, Event{pod, fmt.Sprintf("Waiting for detach for volume %q %s%s", w.Name, usedBy(holders.Pods, pod.Namespace), remedy(holders.Nodes))})
			}
			return
		}
	}
	d.Attach = append(d.Attach, w)
}

// await warns the pods if the attacher has not responded in time.
func (d *decision) await(w Wanted, verb string, since time.Time) {
	if left := since.Add(attachTimeout).Sub(d.Now); left > 0 {
		d.RequeueAfter = min(cmp.Or(d.RequeueAfter, left), left)
		return
	}
	csi := w.Spec.CSI
	d.Failed = append(d.Failed, w.failure(fmt.Sprintf("timed out waiting for external-attacher of %s CSI driver to %s volume %s", csi.Driver, verb, csi.VolumeHandle))...)
}

// usedBy returns Kubernetes' multi-attach message, which reveals no pod names of other namespaces.
func usedBy(pods []*corev1.Pod, namespace string) string {
	var names []string
	for _, pod := range pods {
		if pod.Namespace == namespace {
			names = append(names, pod.Name)
		}
	}
	slices.Sort(names)
	var users []string
	if len(names) > 0 {
		users = append(users, "pod(s) "+strings.Join(names, ", "))
	}
	if others := len(pods) - len(names); others > 0 {
		users = append(users, fmt.Sprintf("%d pod(s) in different namespaces", others))
	}
	if len(users) == 0 {
		return "Volume is already exclusively attached to one node, waiting on detach before it can be attached to another node"
	}
	return "Volume is already used by " + strings.Join(users, " and ")
}

// remedy says how to end a wait for an unreachable node, which has no timeout.
func remedy(nodes []*corev1.Node) string {
	for _, node := range nodes {
		if nodestate.Unreachable(node) && !podgc.OutOfService(node) {
			return fmt.Sprintf("; node %s is unreachable: power it off, and then add the taint %s", node.Name, corev1.TaintNodeOutOfService)
		}
	}
	return ""
}

func (w Wanted) failure(cause string) []Event {
	return w.events(fmt.Sprintf("AttachVolume.Attach failed for volume %q : %s", w.Name, cause))
}

func (w Wanted) events(message string) []Event {
	events := make([]Event, len(w.Pods))
	for i, pod := range w.Pods {
		events[i] = Event{pod, message}
	}
	return events
}
