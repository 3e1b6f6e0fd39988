package pod

import (
	"context"
	"errors"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/volume/driver"
)

// prepare sets up what a pod's containers need: the sandbox, the network and the volumes.
func (w *worker) prepare(ctx context.Context, pod *corev1.Pod, p plan) error {
	if !w.state.Found || !w.state.Sandbox.Ready {
		cfg := w.configs.Sandbox(pod)
		var err error
		if cfg.Handler, err = w.handler(ctx, pod); err != nil {
			return w.sandboxFailed(ctx, pod, err)
		}
		sandbox, err := w.cfg.Runtime.EnsureSandbox(ctx, cfg)
		if err != nil {
			return w.sandboxFailed(ctx, pod, err)
		}
		w.state.Sandbox, w.state.Found, w.attached = sandbox, true, ""
	}
	if ns := w.state.Sandbox.NetNS; !pod.Spec.HostNetwork && w.attached != ns {
		_, ofDevice := containerconfig.Sysctls(pod)
		ips, err := w.cfg.Network.Attach(ctx, w.UID, ns, ofDevice)
		if err != nil {
			return w.sandboxFailed(ctx, pod, fmt.Errorf("setup network for sandbox %q: %w", w.UID, err))
		}
		w.state.PodIPs, w.attached = ips, ns
		if !w.state.Running() {
			// Publish the IP before the pod connects, because other nodes need it for NetworkPolicies. The
			// state of a running pod is still incomplete here.
			w.publish(pod)
		}
	}
	switch starting := len(p.start) > 0; {
	case w.sleep.phase == waking && w.volumes.Ready(): // The volumes are current, and refreshing them needs the API.
	case !starting && !w.volumes.Exposed(): // The pod was running before this agent started.
		if err := w.prepareFiles(ctx, pod, false); err != nil && ctx.Err() == nil {
			w.Log.Warn("volume setup failed for a running pod", "error", err)
			w.volumes.Expose(pod, nil)
		}
		return ctx.Err()
	case starting || w.volumes.Stale(pod):
		return w.prepareFiles(ctx, pod, starting)
	}
	return nil
}

// prepareFiles writes the files in /etc, and sets up the volumes.
func (w *worker) prepareFiles(ctx context.Context, pod *corev1.Pod, starting bool) error {
	if err := os.MkdirAll(w.Dir, 0o750); err != nil {
		return err
	}
	if err := w.configs.Node.Write(w.Dir, pod, &w.state.State, starting); err != nil {
		return err
	}
	return w.volumes.SetUp(ctx, pod, func(err error) {
		if errors.Is(err, driver.ErrDiscarded) && !w.state.Running() {
			// The pod can never start, and the PVC cannot be deleted while the pod waits for it.
			w.evict(Eviction{Message: "The data of a volume is gone from this node, and its PVC is being deleted.", Disrupts: true})
		}
		if errors.Is(err, driver.ErrAttachLimit) && !w.state.Running() {
			// The pod's controller replaces it, and the scheduler then knows the node's lower limit.
			w.failure = &failure{reason: "VolumeAttachmentLimitExceeded", message: "Pod was rejected: " + err.Error(), rejected: true}
			w.poke()
		}
	})
}

// sandboxFailed records the FailedCreatePodSandBox event, unless the sync was interrupted, as by a deletion.
func (w *worker) sandboxFailed(ctx context.Context, pod *corev1.Pod, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.Event(pod, corev1.EventTypeWarning, "FailedCreatePodSandBox", "Failed to create pod sandbox: %v", err)
	return err
}

// handler returns the handler of the pod's RuntimeClass, or "" for the default.
func (w *worker) handler(ctx context.Context, pod *corev1.Pod) (string, error) {
	name := ptr.Deref(pod.Spec.RuntimeClassName, "")
	if name == "" {
		return "", nil
	}
	class, err := w.cfg.API.RuntimeClass(ctx, name)
	if err != nil {
		return "", fmt.Errorf("get RuntimeClass %q: %w", name, err)
	}
	return class.Handler, nil
}
