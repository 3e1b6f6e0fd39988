package dump

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/leaseholder"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/sdk"
)

const (
	// kindShare limits each kind to an eighth of the dump.
	kindShare   = 8
	kindTimeout = 20 * time.Second
)

// kind is a resource that dumps include.
type kind struct {
	resource string
	list     func(context.Context, *sdk.Client) iter.Seq2[any, error]
	allowed  fields
}

func kindOf[T sdk.AnyObject](resource string, paths ...string) kind {
	list := func(ctx context.Context, client *sdk.Client) iter.Seq2[any, error] {
		return func(yield func(any, error) bool) {
			// Resource version 0 reads the server's local state, which needs no quorum.
			for obj, err := range sdk.All[T](ctx, client, sdk.ListOptions{ResourceVersion: "0"}) {
				if !yield(obj, err) {
					return
				}
			}
		}
	}
	return kind{resource, list, allow(append(paths, ofAll)...)}
}

// objects collects all kinds, and returns the members that the objects identify.
func (d *Dump) objects(ctx context.Context, client *sdk.Client) []member {
	var members []member
	for _, k := range kinds() {
		name := "cluster/" + k.resource + ".jsonl"
		content, err := d.list(ctx, client, k, func(obj any) {
			if m, ok := memberOf(obj); ok {
				members = append(members, m)
			}
		})
		if err != nil {
			d.missing(name, fmt.Errorf("truncated after %d objects: %s", bytes.Count(content, []byte("\n")), errorText(err)))
		}
		if len(content) > 0 {
			d.add(name, content)
		}
	}
	return members
}

// list returns a line for each object, also when it fails after some.
func (d *Dump) list(ctx context.Context, client *sdk.Client, k kind, each func(any)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kindTimeout)
	defer cancel()
	var out []byte
	for obj, err := range k.list(ctx, client) {
		if err != nil {
			return out, err
		}
		line, err := k.line(obj)
		if err != nil {
			return out, err
		}
		if len(out)+len(line) >= d.config.MaxBytes/kindShare {
			return out, errTooLarge
		}
		out = append(append(out, line...), '\n')
		d.noteObject(obj)
		each(obj)
	}
	return out, nil
}

// line returns the allowed fields of an object as JSON.
func (k kind) line(obj any) ([]byte, error) {
	if event, ok := obj.(*corev1.Event); ok && !hasSafeMessage(event) {
		event.Message = redacted
	}
	whole, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return nil, err
	}
	return json.Marshal(k.allowed.of(whole))
}

// noteObject adds an object's problems to the summary.
func (d *Dump) noteObject(obj any) {
	switch obj := obj.(type) {
	case *corev1.Node:
		for _, c := range obj.Status.Conditions {
			if isUnhealthy(c) {
				d.addProblem(machines, "node %s: %s is %s: %s", obj.Name, c.Type, c.Status, redact(c.Message))
			}
		}
	case *corev1.Pod:
		if why := notReadyReason(obj); why != "" {
			d.addProblem(pods, "%s/%s: %s", obj.Namespace, obj.Name, why)
		}
	case *corev1.Event:
		if obj.Type == corev1.EventTypeWarning {
			d.addProblem(events, "%s (%s)", obj.Reason, obj.InvolvedObject.Kind)
		}
	}
}

func isUnhealthy(c corev1.NodeCondition) bool {
	return (c.Type == corev1.NodeReady) != (c.Status == corev1.ConditionTrue)
}

func priorityOf(node *corev1.Node) priority {
	switch {
	case nodestate.Unreachable(node):
		return unreachable
	case slices.ContainsFunc(node.Status.Conditions, isUnhealthy):
		return unhealthy
	}
	return healthy
}

// notReadyReason is empty for a pod that is ready or has succeeded.
func notReadyReason(pod *corev1.Pod) string {
	if pod.Status.Phase == corev1.PodSucceeded || podstate.Ready(pod) {
		return ""
	}
	why := strings.TrimSpace(string(pod.Status.Phase) + " " + pod.Status.Reason)
	if f := podstate.FailureOf(pod); f.Container != nil {
		return why + ", " + f.Reason
	}
	for _, c := range podstate.Containers(pod) {
		if c.State.Waiting != nil {
			return why + ", " + c.State.Waiting.Reason
		}
	}
	return why + ", not ready"
}

// memberOf returns a Node's agent, or the standalone scheduler or controller manager that holds a Lease.
func memberOf(obj any) (member, bool) {
	switch obj := obj.(type) {
	case *corev1.Node:
		return member{part: support.Node, name: obj.Name, address: nodelink.AgentAddress(obj), priority: priorityOf(obj)}, true
	case *coordinationv1.Lease:
		part := map[string]string{"kube-scheduler": support.Scheduler, "kube-controller-manager": support.ControllerManager}[obj.Name]
		if part == "" || obj.Namespace != metav1.NamespaceSystem || obj.Spec.HolderIdentity == nil {
			return member{}, false
		}
		address := leaseholder.Address(*obj.Spec.HolderIdentity)
		return member{part: part, name: strings.TrimSuffix(*obj.Spec.HolderIdentity, "@"+address), address: address}, address != ""
	}
	return member{}, false
}
