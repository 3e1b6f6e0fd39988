package pod

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/host/hugepages"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/runtime"
)

// prepare sets up what a pod's containers need: the sandbox, the network and the volumes.
func (w *worker) prepare(ctx context.Context, pod *corev1.Pod, p plan) error {
	if !w.state.Found || !w.state.Sandbox.Ready {
		cfg := w.sandboxConfig(pod)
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
		_, ofDevice := sysctls(pod)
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
	if w.sleep.phase == waking && w.volumes != nil { // The volumes are current, and refreshing them needs the API.
		return nil
	}
	if len(p.start) == 0 && !w.exposed && w.volumes == nil { // The pod was running before this agent started.
		if err := w.prepareFiles(ctx, pod, false); err != nil && ctx.Err() == nil {
			w.Log.Warn("volume setup failed for a running pod", "error", err)
			w.expose(pod, nil)
		}
		return ctx.Err()
	}
	if len(p.start) == 0 && w.volumesDue(pod) == 0 {
		return nil
	}
	if len(p.start) == 0 && time.Since(w.volumesAt) < volumeInterval && !w.tokensOutdated() {
		return nil
	}
	return w.prepareFiles(ctx, pod, len(p.start) > 0)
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

func (w *worker) sandboxConfig(pod *corev1.Pod) runtime.SandboxConfig {
	cfg := runtime.SandboxConfig{
		PodUID: w.UID, Namespace: pod.Namespace, Name: pod.Name,
		Hostname: w.nodename(pod), HostNetwork: pod.Spec.HostNetwork, HostIPC: pod.Spec.HostIPC,
		UserNamespace: !ptr.Deref(pod.Spec.HostUsers, true),
		SharePID:      isTrue(pod.Spec.ShareProcessNamespace),
		CgroupParent:  resources.ParentCgroup(w.cfg.CgroupParent, pod), Resources: resources.OfPod(pod),
		HugePages: hugepages.Of(resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})),
	}
	cfg.Sysctls, _ = sysctls(pod)
	return cfg
}
