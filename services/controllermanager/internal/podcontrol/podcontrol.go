// Package podcontrol creates and deletes pods for workload controllers, records the events, and tracks
// expectations until the cache shows the changes.
package podcontrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

// Reasons of events and of failure conditions, as in Kubernetes.
const (
	ReasonCreated      = "SuccessfulCreate"
	ReasonCreateFailed = "FailedCreate"
	ReasonDeleted      = "SuccessfulDelete"
	ReasonDeleteFailed = "FailedDelete"
)

const (
	// batchGrowth is the slow-start factor between batches, so that an invalid template is rejected once and
	// not 500 times.
	batchGrowth = 4
	// reconcileBytes limits the encoded size of the pods that one reconcile creates, because the expectations
	// keep them until the next one.
	reconcileBytes = 4 * batch.MaxBytes
)

// Recorder records events.
type Recorder interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// EventMessage formats the event message for a pod's creation or deletion.
type EventMessage func(owner sdk.Object, reason, pod string, err error) string

// eventMessage is the default EventMessage.
func eventMessage(_ sdk.Object, reason, pod string, err error) string {
	switch reason {
	case ReasonCreated:
		return "Created pod: " + pod
	case ReasonDeleted:
		return "Deleted pod: " + pod
	case ReasonDeleteFailed:
		return fmt.Sprintf("Error deleting: %v", err)
	}
	// Each retry generates another name. Without the suffix, retries count up one Event instead of creating many.
	prefix := pod[:max(len(pod)-suffixLength, 0)]
	return "Error creating: " + strings.ReplaceAll(err.Error(), strconv.Quote(pod), strconv.Quote(prefix))
}

// Control handles the pods of one controller's objects.
type Control struct {
	// EventMessage formats the events. New sets the default.
	EventMessage EventMessage
	client       *sdk.Client
	pods         lookup.ByOwner[*corev1.Pod]
	events       Recorder
	expectations *expectations
}

// New creates a Control for a controller that reads its pods from the same cache.
func New(client *sdk.Client, pods lookup.ByOwner[*corev1.Pod], events Recorder) *Control {
	return &Control{client: client, pods: pods, events: events, expectations: newExpectations(), EventMessage: eventMessage}
}

func (c *Control) recordEvent(owner sdk.Object, reason, pod string, err error) {
	kind := corev1.EventTypeNormal
	var findings []finding.Finding
	if err != nil {
		kind = corev1.EventTypeWarning
		findings = finding.OfRejection(err)
		err = errors.New(sdk.Reason(err))
	}
	message := errors.New(c.EventMessage(owner, reason, pod, err))
	c.events.Event(owner, kind, reason, "%s", finding.With(message, findings))
}

// Create creates up to n pods in atomic batches of growing size, and stops at the first rejection. It builds each
// pod just before its batch is sent. Of large pods it creates only the first few, whose watch events trigger the
// next reconcile. Duplicate names within a batch are regenerated.
func (c *Control) Create(ctx context.Context, owner sdk.Object, n int, build func(i int) *corev1.Pod) error {
	var unsent []*corev1.Pod
	sent, bytes := 0, 0
	size := func(i int) int {
		if i == len(unsent) {
			unsent = append(unsent, build(sent+i))
		}
		return unsent[i].Size()
	}
	send := func(limit int) error {
		count, release := batch.Reserve(ctx, min(limit, n-sent), size)
		defer release()
		pods := unsent[:count]
		unsent, sent = unsent[count:], sent+count
		bytes += count * batch.Largest(pods)
		return c.CreateWith(ctx, owner, pods)
	}
	for limit := 1; sent < n && bytes < reconcileBytes; limit = min(limit*batchGrowth, sdk.MaxOperations) {
		if err := send(limit); err != nil {
			return err
		}
	}
	return nil
}

// CreateWith creates the pods and applies the other operations in one transaction.
func (c *Control) CreateWith(ctx context.Context, owner sdk.Object, pods []*corev1.Pod, others ...sdk.Operation) error {
	err := c.createBatch(ctx, owner, pods, others)
	if err == nil || len(pods) == 0 || apierrors.IsAlreadyExists(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return err
	}
	if index, refused := sdk.RefusedOperation(err); !refused || index < len(pods) {
		c.recordEvent(owner, ReasonCreateFailed, pods[index].Name, err)
	}
	return err
}

func (c *Control) createBatch(ctx context.Context, owner sdk.Object, pods []*corev1.Pod, others []sdk.Operation) error {
	ops := make([]sdk.Operation, 0, len(pods)+len(others))
	taken := map[string]bool{}
	for _, pod := range pods {
		for taken[pod.Name] {
			pod.Name = generate(pod.GenerateName)
		}
		taken[pod.Name] = true
		ops = append(ops, sdk.CreateOp(pod))
	}
	c.expectations.creating(owner.GetUID(), pods, time.Now())
	if _, err := c.client.Transact(ctx, append(ops, others...)...); err != nil && !errors.Is(err, sdk.ErrAnswerTooLarge) {
		if !sdk.OutcomeUnknown(err) {
			c.expectations.forget(owner.GetUID(), slices.Collect(maps.Keys(taken))...)
		}
		return err
	}
	for _, pod := range pods {
		c.recordEvent(owner, ReasonCreated, pod.Name, nil)
	}
	return nil
}

// NewPod builds a pod from a template. The name is generated here rather than by the API server, so that it
// is known even if the response is lost.
func NewPod(owner metav1.Object, kind schema.GroupVersionKind, template *corev1.PodTemplateSpec) *corev1.Pod {
	template = template.DeepCopy()
	delete(template.Annotations, completion.PodAnnotation) // The template may be a copy of a pod.
	prefix := owner.GetName() + "-"
	return &corev1.Pod{
		Namespace: owner.GetNamespace(), Name: generate(prefix), GenerateName: prefix,
		Labels: template.Labels, Annotations: template.Annotations, Finalizers: template.Finalizers,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)},
		Spec:            template.Spec,
	}
}

// maxPrefix leaves space for the suffix in a name that is also the pod's hostname.
const maxPrefix = 63 - suffixLength

// suffixLength is the length of the random part of a generated name.
const suffixLength = 5

// NameAfter renames a pod from NewPod with the prefix name+end. Only name is truncated.
func NameAfter(pod *corev1.Pod, name, end string) {
	pod.GenerateName = name[:min(len(name), maxPrefix-len(end))] + end
	pod.Name = generate(pod.GenerateName)
}

func generate(prefix string) string {
	return prefix[:min(len(prefix), maxPrefix)] + rand.String(suffixLength)
}

// Delete deletes the pods in as few transactions as possible, ignoring those that are already gone. It skips
// pending creations, which have no UID until the cache shows them.
func (c *Control) Delete(ctx context.Context, owner sdk.Object, pods []*corev1.Pod) error {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return pod.UID == "" })
	uids := make([]types.UID, 0, len(pods))
	for _, pod := range pods {
		uids = append(uids, pod.UID)
	}
	deletion := func(i int) sdk.Operation {
		return sdk.DeleteOp[*corev1.Pod](pods[i].Namespace, pods[i].Name, sdk.DeleteOptions{UID: uids[i]})
	}
	c.expectations.deleting(owner.GetUID(), uids, time.Now())
	var failed []error
	var first string
	for i, err := range batch.Each(ctx, c.client.TransactEach, pods, deletion) {
		switch {
		case err == nil:
			c.recordEvent(owner, ReasonDeleted, pods[i].Name, nil)
		case apierrors.IsNotFound(err) || apierrors.IsConflict(err):
			// A conflict means that another pod has the name, so this one is gone too.
		default:
			if !sdk.OutcomeUnknown(err) {
				c.expectations.cancelDelete(owner.GetUID(), uids[i])
			}
			failed, first = append(failed, err), cmp.Or(first, pods[i].Name)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	// Record one event: the failures usually share a cause.
	c.recordEvent(owner, ReasonDeleteFailed, first, failed[0])
	return errors.Join(failed[:min(len(failed), maxErrors)]...)
}

// maxErrors is how many reasons one error gives.
const maxErrors = 5
