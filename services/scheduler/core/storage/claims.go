package storage

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/ephemeral"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// HasClaims reports whether the pod uses any PVC or in-tree disk.
func HasClaims(pod *corev1.Pod) bool {
	for i := range pod.Spec.Volumes {
		if v := &pod.Spec.Volumes[i]; v.PersistentVolumeClaim != nil || v.Ephemeral != nil || isDisk(v) {
			return true
		}
	}
	return false
}

// Claims are a pod's volume requirements.
type Claims struct {
	// Blocked is the reason why the pod cannot be scheduled on any node, and Remedy says what to do.
	Blocked, Remedy string
	// Missing names the PVC if the pod is blocked because the PVC does not exist.
	Missing string
	// Settling is true if the pod is blocked by a PVC that has a volume, but whose binding is incomplete.
	Settling bool
	// Pending is true while one of the PVCs is being bound for another pod.
	Pending bool

	volumeCache *Cache
	single      []key      // ReadWriteOncePod PVCs
	others      int        // their uses by other pods
	held        [][]string // for each single-node claim in use, the nodes that use it
	bound       []*corev1.PersistentVolume
	unbound     []unbound
	csi         []csiVolume
	disks       []use
	moved       map[string]map[use]int // by node; see Move
	awaitsData  bool                   // a bound volume has a data source
	// The size of the standbys that standbyFits last checked, and hosts that have space for them.
	standbySize  int64
	standbyHosts []string
	// The volume or the PVC for which choose last failed.
	culprit     string
	unsatisfied *unbound
}

// Move records that another pod is removed from a node (sign -1) or added (1) in a simulation.
func (c *Claims) Move(other *corev1.Pod, node string, sign int) {
	if c == nil {
		return
	}
	for i := range other.Spec.Volumes {
		if u, ok := useOf(other, &other.Spec.Volumes[i]); ok {
			tally(c.moved, node, u, sign)
			if slices.Contains(c.single, u.claim) {
				c.others += sign
			}
		}
	}
}

// Rejected returns a message if a PVC of a pod that was waiting for its volumes has lost its selected node.
func (c *Claims) Rejected() string {
	for i := 0; c != nil && i < len(c.unbound); i++ {
		if o := &c.unbound[i]; !provisioningRequested(o.claim, o.class) {
			return fmt.Sprintf("binding volumes: provisioning failed for PVC %q", o.claim.Name)
		}
	}
	return ""
}

// ofDaemonSet reports whether the pod belongs to a DaemonSet. Such a pod has only one possible node,
// so it would never run if it had to wait for the other pods that use its claim.
func ofDaemonSet(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	return owner != nil && owner.Kind == "DaemonSet"
}

// unbound is a WaitForFirstConsumer PVC without a volume.
type unbound struct {
	claim       *corev1.PersistentVolumeClaim
	class       *storagev1.StorageClass
	volumes     []*corev1.PersistentVolume // candidates
	reserved    bool                       // the only candidate is pre-bound to this PVC
	unsupported error                      // why no volume can be provisioned
	// For the last evaluated node: the chosen volume, or else the reported capacity, which is -1 if unknown.
	chosen   *corev1.PersistentVolume
	capacity int64
}

// ResolveClaims returns the pod's current volume requirements, or nil unless HasClaims is true.
func (b *Cache) ResolveClaims(pod *corev1.Pod) *Claims {
	var c *Claims
	for i := range pod.Spec.Volumes {
		u, ok := useOf(pod, &pod.Spec.Volumes[i])
		if !ok {
			continue
		}
		if c == nil {
			c = &Claims{volumeCache: b, moved: map[string]map[use]int{}}
		}
		if v := b.volumeOf(u); v.driver != "" {
			c.csi = append(c.csi, v)
		}
		if u.claim.Name == "" {
			c.disks = append(c.disks, u)
		} else {
			c.Blocked, c.Remedy = c.add(pod, &pod.Spec.Volumes[i], u.claim)
			if c.Blocked != "" {
				return c
			}
		}
	}
	if c != nil {
		// Bind the smallest PVC first, so that it does not take a volume that a larger one needs.
		slices.SortStableFunc(c.unbound, func(a, b unbound) int {
			return cmp.Compare(volumebinding.Size(a.claim.Spec.Resources.Requests), volumebinding.Size(b.claim.Spec.Resources.Requests))
		})
	}
	return c
}

// add resolves one PVC. If the PVC blocks the pod, add returns kube-scheduler's message and a remedy.
func (c *Claims) add(pod *corev1.Pod, volume *corev1.Volume, k key) (blocked, remedy string) {
	claim, ok := c.volumeCache.claims[k]
	switch {
	case !ok && volume.Ephemeral != nil:
		return fmt.Sprintf("waiting for ephemeral volume controller to create the persistentvolumeclaim %q", k.Name), ""
	case !ok:
		c.Missing = k.Name
		return fmt.Sprintf("persistentvolumeclaim %q not found", k.Name), fmt.Sprintf("create the PersistentVolumeClaim %q in the namespace %q", k.Name, k.Namespace)
	case claim.Status.Phase == corev1.ClaimLost:
		return lost(claim)
	case claim.DeletionTimestamp != nil:
		return fmt.Sprintf("persistentvolumeclaim %q is being deleted", k.Name),
			"keep the PersistentVolumeClaim's other pods, whose removal can delete its data, and follow " + volumebinding.RescueGuide
	}
	if volume.Ephemeral != nil {
		if err := ephemeral.VolumeIsForPod(pod, claim); err != nil {
			return err.Error(), fmt.Sprintf("rename the pod's volume, or delete the PersistentVolumeClaim %q and with it its data", k.Name)
		}
	}
	if _, pending := c.volumeCache.pending[k]; pending {
		c.Pending = true
	}
	if slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteOncePod) {
		c.single = append(c.single, k)
		c.others += c.volumeCache.users[k]
	}
	if nodes := c.volumeCache.heldBy(claim); len(nodes) > 0 && !ofDaemonSet(pod) {
		c.held = append(c.held, nodes)
	}
	if !volumebinding.Bound(claim) {
		return c.addUnbound(claim)
	}
	v := c.volumeCache.volume(claim.Spec.VolumeName)
	c.Settling = v == nil
	if c.Settling {
		return lost(claim)
	}
	if move := localvolume.PlacementOf(v).Move; move != nil && move.Stopping {
		return fmt.Sprintf("the volume of persistentvolumeclaim %q is being moved to another node", k.Name), "wait for the move, which `muster volume list` shows"
	}
	if _, waiting := localvolume.SourceOf(v); waiting {
		c.awaitsData = true
	}
	if !slices.Contains(c.bound, v) {
		c.bound = append(c.bound, v)
	}
	return "", ""
}

func lost(claim *corev1.PersistentVolumeClaim) (blocked, remedy string) {
	return fmt.Sprintf("persistentvolumeclaim %q bound to non-existent persistentvolume %q", claim.Name, claim.Spec.VolumeName),
		fmt.Sprintf("recreate the PersistentVolume %q, or get its data with `muster volume adopt` or `muster restore`", claim.Spec.VolumeName)
}

func (c *Claims) addUnbound(claim *corev1.PersistentVolumeClaim) (blocked, remedy string) {
	const immediate = "pod has unbound immediate PersistentVolumeClaims"
	className := volumebinding.ClaimClass(claim)
	class := c.volumeCache.classes[className]
	c.Settling = claim.Spec.VolumeName != ""
	switch {
	case c.Settling || className == "":
		return immediate, fmt.Sprintf("create a PersistentVolume that matches the PersistentVolumeClaim %q", claim.Name)
	case class == nil:
		return immediate, fmt.Sprintf("create the StorageClass %q, or a PersistentVolume that matches the PersistentVolumeClaim %q", className, claim.Name)
	case volumebinding.Copies(claim, class):
		return fmt.Sprintf("persistentvolumeclaim %q is waiting for its data source", claim.Name), fmt.Sprintf("check the events of the PersistentVolumeClaim %q", claim.Name)
	case ptr.Deref(class.VolumeBindingMode, storagev1.VolumeBindingImmediate) != storagev1.VolumeBindingWaitForFirstConsumer:
		return immediate, fmt.Sprintf("check the provisioner %s, and the events of the PersistentVolumeClaim %q", class.Provisioner, claim.Name)
	case slices.ContainsFunc(c.unbound, func(o unbound) bool { return o.claim == claim }):
		return "", ""
	}
	o := c.volumeCache.unbound(claim, class)
	if o.unsupported != nil && len(o.volumes) == 0 {
		return fmt.Sprintf("persistentvolumeclaim %q cannot be provisioned: %v", claim.Name, o.unsupported), ""
	}
	c.unbound = append(c.unbound, o)
	return "", ""
}

func (b *Cache) unbound(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) unbound {
	o := unbound{claim: claim, class: class, volumes: b.candidates(claim)}
	if v := volumebinding.PreBound(claim, o.volumes); v != nil {
		o.volumes, o.reserved = []*corev1.PersistentVolume{v}, true
	} else if provisioningRequested(claim, class) {
		o.volumes = nil // Provisioning is in progress.
	} else if volumebinding.NeedsData(claim, class) {
		o.volumes = nil // An existing volume lacks the data.
	}
	if class.Provisioner == volumebinding.LocalProvisioner {
		o.unsupported = volumebinding.LocalSupports(claim, class)
	}
	return o
}

// provisioningRequested reports whether a node was already selected for an external provisioner.
func provisioningRequested(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) bool {
	return volumebinding.HasSelectedNode(claim) && class.Provisioner != volumebinding.LocalProvisioner && class.Provisioner != volumebinding.NoProvisioner
}

// candidates returns the available volumes for the PVC on any node. Most volumes are bound, so only these few
// are checked against each node.
func (b *Cache) candidates(claim *corev1.PersistentVolumeClaim) []*corev1.PersistentVolume {
	var out []*corev1.PersistentVolume
	for _, to := range volumebinding.Offers(claim) {
		for _, v := range b.free[to] {
			if (v.Spec.ClaimRef == nil || volumebinding.ClaimedBy(v, claim)) && volumebinding.CanBind(claim, v.Name) {
				out = append(out, v)
			}
		}
	}
	// Sort by name to break ties deterministically.
	slices.SortFunc(out, func(a, b *corev1.PersistentVolume) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Compact(out)
}
