package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
)

// measureInterval is how often pressure is measured.
const measureInterval = 10 * time.Second

// attemptTimeout bounds one registration attempt.
const attemptTimeout = 5 * time.Second

// Config has the properties of the Node that cannot be read from the host.
type Config struct {
	Client *sdk.Client
	Name   string
	// IPs returns the node's addresses, that of the AgentService first. The others may change.
	IPs func() []netip.Addr
	// ExternalIP, if valid, is a public address that forwards to the node.
	ExternalIP netip.Addr
	Port       int // of the AgentService
	DataDir    string
	Labels     map[string]string
	// InitialAnnotations returns annotations that are set only when the Node is created. It may be nil.
	InitialAnnotations func() map[string]string
	// Taints are set only when the Node is created.
	Taints []corev1.Taint
	Cloud  Cloud
	// MaxPods is how many pods the node can have; DefaultMaxPods if 0.
	MaxPods int
	// Reserved is not allocatable, and neither is what Thresholds returns for the node's capacity:
	// the hard eviction thresholds.
	Reserved   Reservation
	Thresholds func(capacity corev1.ResourceList) corev1.ResourceList
	Images     Images
	// ImagesChanged signals that an image was pulled or removed. It may be nil.
	ImagesChanged <-chan struct{}
	// RuntimeVersion returns a version such as containerd://1.6.20. It is retried until it succeeds.
	RuntimeVersion func(ctx context.Context) (string, error)
	// RuntimeHandlers returns the handlers that RuntimeClasses can name. It may be nil.
	RuntimeHandlers func() []corev1.NodeRuntimeHandler
	// Measure returns the pressure conditions.
	Measure func() (Pressure, error)
	// Changed signals that the result of Measure has changed. It may be nil.
	Changed <-chan struct{}
	Logger  *slog.Logger
}

// Registrar creates the Node and updates its status, except for the Ready condition, which the node
// controller owns.
type Registrar struct {
	cfg           Config
	capacity      corev1.ResourceList
	since         map[corev1.NodeConditionType]metav1.Condition
	uid           types.UID // of the Node
	lost          chan struct{}
	upgraded      bool
	lastAddresses []corev1.NodeAddress // written last

	// reserved is nil if nothing is reserved. Both are final after the first registration.
	reserved, allocatable corev1.ResourceList
	images                []corev1.ContainerImage     // in the Node's status
	handlers              []corev1.NodeRuntimeHandler // likewise

	mu      sync.Mutex
	podCIDR string
}

// New measures the host's capacity and returns a Registrar.
func New(cfg Config) (*Registrar, error) {
	c, err := capacity(cfg.DataDir, cmp.Or(cfg.MaxPods, DefaultMaxPods))
	if err != nil {
		return nil, fmt.Errorf("describe node %s: %w", cfg.Name, err)
	}
	reserved, err := cfg.Reserved.Sum()
	if err == nil {
		err = checkReserved(reserved, c)
	}
	if err != nil {
		return nil, fmt.Errorf("describe node %s: %w", cfg.Name, err)
	}
	return &Registrar{cfg: cfg, capacity: c, reserved: reserved, since: map[corev1.NodeConditionType]metav1.Condition{}, lost: make(chan struct{}, 1)}, nil
}

// Lost reports that the Node was deleted, so that Run registers it again. podCIDR is the CIDR that the node's
// pods use and the new Node should keep; empty if there is none or another node has it by now. Lost does not
// block.
func (r *Registrar) Lost(podCIDR string) {
	r.mu.Lock()
	r.podCIDR = podCIDR
	r.mu.Unlock()
	wait.Notify(r.lost)
}

// Register creates the Node or adopts the existing one. It retries until it succeeds or ctx ends.
func (r *Registrar) Register(ctx context.Context) error {
	backoff := wait.Backoff{Initial: 50 * time.Millisecond, Max: 2 * time.Second}
	for {
		err := r.attempt(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err() // The attempt failed only because it was cancelled.
		}
		r.cfg.Logger.Warn("node registration failed; retrying", "error", err)
		if !wait.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}

// Upgraded reports whether Register found the Node Ready under another version. Call it before Run.
func (r *Registrar) Upgraded() bool { return r.upgraded }

// attempt has a timeout, so that unresponsive servers cause a log line.
func (r *Registrar) attempt(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return r.register(ctx)
}

func (r *Registrar) register(ctx context.Context) error {
	r.mu.Lock()
	podCIDR := r.podCIDR
	r.mu.Unlock()
	n := &corev1.Node{Name: r.cfg.Name, Labels: r.labels(), Annotations: r.annotations(),
		Spec: corev1.NodeSpec{PodCIDR: podCIDR, ProviderID: r.cfg.Cloud.ProviderID, Taints: r.taints()}}
	if r.cfg.InitialAnnotations != nil {
		maps.Copy(n.Annotations, r.cfg.InitialAnnotations())
	}
	stored, err := sdk.Create(ctx, r.cfg.Client, n)
	if apierrors.IsAlreadyExists(err) {
		annotations := map[string]any{nodelink.ExternalIPAnnotation: nil} // removed unless it is still configured
		for key, value := range r.annotations() {
			annotations[key] = value
		}
		stored, err = sdk.MergePatch[*corev1.Node](ctx, r.cfg.Client, "", r.cfg.Name, "", map[string]any{
			"metadata": map[string]any{"labels": r.labels(), "annotations": annotations},
		})
	}
	if id := r.cfg.Cloud.ProviderID; err == nil && id != "" && stored.Spec.ProviderID == "" {
		stored, err = sdk.MergePatch[*corev1.Node](ctx, r.cfg.Client, "", r.cfg.Name, "", map[string]any{"spec": map[string]any{"providerID": id}})
	}
	if err == nil {
		err = r.checkMachine(stored)
	}
	if err != nil {
		return err
	}
	r.uid, r.images = stored.UID, stored.Status.Images
	if IsReady(stored) && stored.Status.NodeInfo.KubeletVersion != version.Kubernetes(version.Version) {
		r.upgraded = true
	}
	r.reserve(&stored.Status)
	runtimeVersion, runtimeErr := r.runtimeVersion(ctx)
	status, err := r.status(runtimeVersion)
	if err != nil {
		return err
	}
	if nodestate.Condition(stored, corev1.NodeReady) == nil {
		now := metav1.Now()
		starting := corev1.NodeCondition{
			Type: corev1.NodeReady, Status: corev1.ConditionFalse, Reason: "Starting",
			Message: "The agent is starting", LastHeartbeatTime: now, LastTransitionTime: now,
		}
		if runtimeErr != nil {
			starting.Reason, starting.Message = "ContainerRuntimeNotReady", runtimeErr.Error()
		}
		status.Conditions = append(status.Conditions, starting)
	}
	lastAddresses := status.Addresses
	if r.keepsCloudAddresses(stored) {
		status.Addresses = nil
	}
	// Once the status has addresses, the node controller probes the node, and kubectl shows the result.
	if err := r.patch(ctx, status); err != nil {
		return errors.Join(err, runtimeErr)
	}
	r.lastAddresses = lastAddresses
	return runtimeErr
}

// checkMachine returns an error while another host runs as this node. Hosts that were cloned with their data
// have the same identity, and would fight over one Node.
func (r *Registrar) checkMachine(stored *corev1.Node) error {
	condition, info := nodestate.Condition(stored, corev1.NodeReady), stored.Status.NodeInfo
	if condition == nil || condition.Status != corev1.ConditionTrue {
		return nil
	}
	same := info.MachineID == machineID()
	if own := systemUUID(); own != "" && info.SystemUUID != "" {
		same = info.SystemUUID == own // Clones do not share it.
	}
	for _, a := range stored.Status.Addresses {
		if a.Type != corev1.NodeInternalIP {
			continue
		}
		if a.Address != r.cfg.IPs()[0].String() && !same {
			return fmt.Errorf("the machine at %s is already running as node %s: if this machine is a clone, run `muster uninstall` here, which keeps volume data, and rejoin with a different --name", a.Address, r.cfg.Name)
		}
		break // The agent listens on the first address only.
	}
	return nil
}

func (r *Registrar) addresses() []corev1.NodeAddress {
	var out []corev1.NodeAddress
	for _, ip := range r.cfg.IPs() {
		out = append(out, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip.String()})
	}
	if r.cfg.ExternalIP.IsValid() {
		out = append(out, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: r.cfg.ExternalIP.String()})
	}
	return append(out, corev1.NodeAddress{Type: corev1.NodeHostName, Address: r.cfg.Name})
}

// runtimeVersion uses half of the attempt's timeout, which leaves time to report an unresponsive runtime.
func (r *Registrar) runtimeVersion(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout/2)
	defer cancel()
	return r.cfg.RuntimeVersion(ctx)
}

func (r *Registrar) labels() map[string]string {
	labels := map[string]string{
		corev1.LabelHostname:   access.HostLabel(r.cfg.Name),
		corev1.LabelOSStable:   "linux",
		corev1.LabelArchStable: runtime.GOARCH,
	}
	maps.Copy(labels, r.cfg.Labels)
	return labels
}

func (r *Registrar) status(runtimeVersion string) (corev1.NodeStatus, error) {
	conditions, err := r.conditions()
	if err != nil {
		return corev1.NodeStatus{}, err
	}
	if r.cfg.RuntimeHandlers != nil {
		r.handlers = r.cfg.RuntimeHandlers()
	}
	return corev1.NodeStatus{
		RuntimeHandlers: r.handlers, DeclaredFeatures: nodefeatures.Declared(),
		Capacity: r.capacity, Allocatable: r.allocatable, Conditions: conditions,
		Addresses:       r.addresses(),
		Features:        &corev1.NodeFeatures{SupplementalGroupsPolicy: new(true)},
		DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: int32(r.cfg.Port)}},
		NodeInfo: corev1.NodeSystemInfo{
			MachineID: machineID(), SystemUUID: systemUUID(),
			BootID: BootID(), KernelVersion: kernelVersion(), OSImage: osImage(), ContainerRuntimeVersion: runtimeVersion,
			KubeletVersion: version.Kubernetes(version.Version), KubeProxyVersion: "", OperatingSystem: "linux", Architecture: runtime.GOARCH,
		},
	}, nil
}

// Run updates the Node's conditions, addresses and images when they change, and renews its Lease, until ctx
// ends. It registers the Node again if it is deleted.
func (r *Registrar) Run(ctx context.Context) error {
	written := map[corev1.NodeConditionType]string{}
	for kind, c := range r.since {
		written[kind] = c.Message
	}
	tick := time.NewTicker(measureInterval)
	defer tick.Stop()
	renewal := time.NewTimer(0)
	defer renewal.Stop()
	images, imagesChanged := time.NewTicker(imagesDelay), r.cfg.ImagesChanged
	defer images.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.lost:
			r.cfg.Logger.Warn("the Node was deleted while its agent is running; registering it again. To remove the machine from the cluster, run `muster leave` on it")
			if err := r.Register(ctx); err != nil {
				return nil //nolint:nilerr // It tries until ctx ends.
			}
			// Wait until the previous Node's Lease has been garbage-collected.
			renewal.Reset(measureInterval)
			continue
		case <-renewal.C:
			wait := renewInterval
			if err := r.renew(ctx); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("node lease renewal failed", "error", err)
				wait = measureInterval
			}
			renewal.Reset(wait)
			continue
		case <-imagesChanged:
			imagesChanged = nil
			images.Reset(imagesDelay)
			continue
		case <-images.C:
			imagesChanged = r.cfg.ImagesChanged
			images.Reset(imagesInterval)
			if err := r.reportImages(ctx); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("updating the node's image list failed", "error", err)
			}
			continue
		case <-tick.C:
		case <-r.cfg.Changed:
		}
		conditions, err := r.conditions()
		if err != nil { // A failed measurement must not stop the agent.
			r.cfg.Logger.Warn("measuring node pressure failed", "error", err)
			continue
		}
		addresses := r.addresses()
		changed := !slices.Equal(addresses, r.lastAddresses)
		for _, c := range conditions {
			changed = changed || written[c.Type] != c.Message
		}
		if !changed {
			continue
		}
		status := map[string]any{"conditions": conditions}
		if !slices.Equal(addresses, r.lastAddresses) {
			status["addresses"] = addresses
		}
		if err := r.patch(ctx, status); err != nil {
			r.cfg.Logger.Warn("node status update failed", "error", err)
			continue
		}
		r.lastAddresses = addresses
		for _, c := range conditions {
			written[c.Type] = c.Message
		}
	}
}
