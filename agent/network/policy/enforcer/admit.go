package enforcer

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// admitTimeout is how long a pod's start waits for its policies before it is retried.
	admitTimeout = 10 * time.Second
	// listTimeout bounds the request that lists policies, and the wait for their watch. If the request fails, the
	// cached policies are used.
	listTimeout = 2 * time.Second
)

var (
	errNotSynced   = errors.New("network policies have not been synced from the servers yet")
	errNotEnforced = errors.New("the pod's network policies are not enforced yet")
)

// Admit waits until the rules are in place for a pod that has just got its address. No container of the pod
// may start before that.
func (e *Enforcer) Admit(ctx context.Context, uid string) error {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	if !wait.For(ctx, e.synced, wait.Forever) {
		return errNotSynced
	}
	admitted, err := e.admission(ctx, uid)
	if err != nil || admitted == nil {
		return err
	}
	select {
	case <-admitted:
		e.forget(uid)
		return nil
	case <-ctx.Done():
		return e.notEnforcedError()
	}
}

// admission returns a channel that is closed after a sync that includes the pod, or nil if there are no
// policies. A retried start gets the same channel, so that pods start even when syncs are slow.
func (e *Enforcer) admission(ctx context.Context, uid string) (<-chan struct{}, error) {
	e.mu.Lock()
	before := e.admissions[uid]
	e.mu.Unlock()
	if before != nil {
		return before, nil
	}
	pod := e.pod(uid)
	if pod == nil {
		return nil, fmt.Errorf("find the network policies of pod %s: the pod was deleted", uid)
	}
	if err := e.catchUp(ctx, pod.Namespace, pod.Name); err != nil {
		return nil, err
	}
	if e.policies.Len() == 0 {
		return nil, nil
	}
	admitted := make(chan struct{})
	e.mu.Lock()
	e.admissions[uid] = admitted
	e.waiting = append(e.waiting, admitted)
	e.mu.Unlock()
	e.notify()
	return admitted, nil
}

func (e *Enforcer) forget(uid string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.admissions, uid)
}

// notEnforcedError explains why a pod's policies are not enforced yet, as far as that is known.
func (e *Enforcer) notEnforcedError() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.lastErr != nil {
		return fmt.Errorf("%w: %w", errNotEnforced, e.lastErr)
	}
	return errNotEnforced
}

func (e *Enforcer) pod(uid string) *corev1.Pod {
	for _, pod := range e.cfg.Pods.List() {
		if string(pod.UID) == uid {
			return pod
		}
	}
	return nil
}

// catchUp waits until the cache has the policies that were created before the pod. The pod comes from another
// watch, which may be ahead.
func (e *Enforcer) catchUp(ctx context.Context, namespace, pod string) error {
	asking, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	present, err := sdk.MetadataOf(e.cfg.Client, sdk.TypeNameOf[*networkingv1.NetworkPolicy]()).List(asking, sdk.ListOptions{Namespace: namespace})
	if err != nil {
		if ctx.Err() == nil && !apierrors.IsForbidden(err) {
			e.cfg.Logger.Warn("listing network policies failed; starting the pod with cached policies", "namespace", namespace, "pod", pod, "error", err)
		}
		return nil
	}
	for _, want := range present.Items {
		for !e.knows(want.Namespace, want.Name, want.ResourceVersion) {
			if !wait.Sleep(asking, time.Millisecond) {
				return errNotEnforced // If the policy was deleted instead, the retry does not list it.
			}
		}
	}
	return nil
}

func (e *Enforcer) knows(namespace, name, version string) bool {
	have, ok := e.policies.Get(namespace, name)
	if !ok {
		return false
	}
	a, _ := strconv.ParseUint(have.ResourceVersion, 10, 64)
	b, _ := strconv.ParseUint(version, 10, 64)
	return a >= b
}
