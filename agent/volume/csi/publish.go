package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/linux/safedir"
)

var errReleased = errors.New("the pod no longer needs the volume")

// setUp stages and publishes a volume for one pod. For a publication that is ready, it republishes.
func (m *Manager) setUp(ctx context.Context, j *job) error {
	c, err := m.connect(ctx, j.Source.Driver)
	if err != nil {
		return err
	}
	defer c.close()
	d, err := m.driverSpec(ctx, j.Source.Driver)
	if err != nil {
		return err
	}
	if err := j.checkLifecycleMode(d); err != nil {
		return err
	}
	attachment, err := m.attachment(ctx, j, d)
	if err != nil {
		return err
	}
	m.locked(j.volume, func() { j.original.waiting = nil })
	if err := m.stage(ctx, c, j, attachment); err != nil {
		return err
	}
	if err := m.publish(ctx, c, j, d, attachment); err != nil {
		return err
	}
	if j.fsGroup() != nil && !c.can[csipb.NodeServiceCapability_RPC_VOLUME_MOUNT_GROUP] && j.takesFSGroup(d) {
		if err := m.applyFSGroup(ctx, j); err != nil {
			return fmt.Errorf("apply fsGroup: %w", err)
		}
	}
	if j.Ready {
		return nil
	}
	j.volume.expansion.offlineOnly = false
	return m.expander.expand(ctx, c, j)
}

func (m *Manager) stage(ctx context.Context, c *client, j *job, attachment map[string]string) error {
	v := j.volume
	if j.Inline || !c.can[csipb.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME] {
		return nil
	}
	// The pod would see one share's files in both volumes. Kubelet does not start such a pod either.
	if twins := m.jobs(v, func(p *publication) bool {
		return p.PodUID == j.PodUID && p.Name != j.Name && !maps.Equal(p.Source.VolumeAttributes, j.Source.VolumeAttributes)
	}); len(twins) > 0 {
		return fmt.Errorf("the PersistentVolumes %s and %s have the same volumeHandle but different volumeAttributes; give each a unique volumeHandle", j.Name, twins[0].Name)
	}
	if v.stage == present {
		return nil
	}
	secrets, err := readSecret(ctx, m.cfg.Client, j.Source.NodeStageSecretRef)
	if err != nil {
		return err
	}
	m.locked(v, func() { v.Staging = cmp.Or(v.Staging, j.stagingPath(m.cfg.Pods.Root())) })
	if err := m.save(v); err != nil {
		return err
	}
	if err := makeStaging(&v.record); err != nil {
		return err
	}
	_, err = c.NodeStageVolume(ctx, &csipb.NodeStageVolumeRequest{
		VolumeId: v.Handle, PublishContext: attachment, StagingTargetPath: v.Staging,
		VolumeCapability: c.capability(&j.Spec, j.fsGroup()), Secrets: secrets, VolumeContext: j.Source.VolumeAttributes,
	})
	v.stage = v.stage.after(err)
	return err
}

func (m *Manager) publish(ctx context.Context, c *client, j *job, d *storagev1.CSIDriverSpec, attachment map[string]string) error {
	v, p := j.volume, j.original
	request := &csipb.NodePublishVolumeRequest{
		VolumeId: v.Handle, PublishContext: attachment, StagingTargetPath: v.Staging, TargetPath: j.Target,
		VolumeCapability: c.capability(&j.Spec, j.fsGroup()), Readonly: j.ReadOnly, VolumeContext: j.volumeContext(d),
	}
	if j.Block { // Kubelet passes the path even to drivers that do not stage.
		request.StagingTargetPath = cmp.Or(v.Staging, j.stagingPath(m.cfg.Pods.Root()))
	}
	if err := m.addCredentials(ctx, j, d, request); err != nil {
		return err
	}
	// From here on, Release waits for this goroutine.
	m.locked(v, func() {
		j.released = p.released
		if !j.released {
			p.state = max(p.state, uncertain)
			j.state = p.state
		}
	})
	if j.released {
		return errReleased
	}
	if err := m.save(v); err != nil {
		return err
	}
	if err := m.makeTarget(j); err != nil {
		return err
	}
	_, err := c.NodePublishVolume(ctx, request)
	j.state = j.state.after(err)
	if j.state == absent && removeTarget(&j.publication) != nil {
		j.state = suspected // The driver has left something behind.
	}
	m.locked(v, func() { p.state = j.state })
	return err
}

// volumeContext returns the volume's attributes, and the pod's identity if the driver asks for it.
func (j *job) volumeContext(d *storagev1.CSIDriverSpec) map[string]string {
	attributes := map[string]string{}
	maps.Copy(attributes, j.Source.VolumeAttributes)
	if ptr.Deref(d.PodInfoOnMount, false) {
		attributes["csi.storage.k8s.io/pod.name"] = j.pod.Name
		attributes["csi.storage.k8s.io/pod.namespace"] = j.pod.Namespace
		attributes["csi.storage.k8s.io/pod.uid"] = j.PodUID
		attributes["csi.storage.k8s.io/serviceAccount.name"] = j.pod.Spec.ServiceAccountName
		attributes["csi.storage.k8s.io/ephemeral"] = strconv.FormatBool(j.Inline)
	}
	return attributes
}

func (j *job) fsGroup() *int64 {
	if j.pod.Spec.SecurityContext == nil {
		return nil
	}
	return j.pod.Spec.SecurityContext.FSGroup
}

// applyFSGroup changes the group of the volume's files. System calls on a dead mount cannot be cancelled, so
// they are left running when the agent stops.
func (m *Manager) applyFSGroup(ctx context.Context, j *job) error {
	m.locked(j.volume, func() {
		j.original.waiting = errors.New("the group of the volume's files is still being changed to the pod's fsGroup; set fsGroupChangePolicy: OnRootMismatch to skip this on later starts")
	})
	dir, group := j.Target+"/.", int(*j.fsGroup()) // The suffix follows a symlink.
	onMismatch := ptr.Deref(j.pod.Spec.SecurityContext.FSGroupChangePolicy, "") == corev1.FSGroupChangeOnRootMismatch
	done := make(chan error, 1)
	go func() {
		in, err := safedir.InGroup(dir, group)
		if err == nil && (!in || !onMismatch) {
			err = safedir.SetGroup(dir, group)
		}
		if errors.Is(err, os.ErrNotExist) {
			err = fmt.Errorf("CSI driver %s reported success, but did not create the target path: %w", j.Source.Driver, err)
		}
		done <- err
	}()
	select {
	case err := <-done:
		if !errors.Is(err, safedir.ErrUnchanged) {
			return err
		}
		if !j.Ready { // As in kubelet, the pod starts anyway.
			m.cfg.Events.Event(j.pod, corev1.EventTypeWarning, "FailedApplyFSGroup", "Some files of volume %q do not have the pod's fsGroup: %v", j.Name, err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *Manager) unpublish(ctx context.Context, j *job) error {
	if j.state == absent {
		return nil
	}
	c, err := m.open(j.Source.Driver)
	if err != nil {
		return err
	}
	defer c.close()
	if _, err := c.NodeUnpublishVolume(ctx, &csipb.NodeUnpublishVolumeRequest{VolumeId: j.volume.Handle, TargetPath: j.Target}); err != nil {
		return err
	}
	if err := removeTarget(&j.publication); err != nil {
		return leftBehind(j.Source.Driver, err)
	}
	return nil
}

func (m *Manager) unstage(ctx context.Context, v *volume) error {
	if v.stage != absent {
		c, err := m.connect(ctx, v.Driver)
		if err != nil {
			return err
		}
		defer c.close()
		v.stage = suspected // The next pod must stage the volume again, even if the call fails.
		if c.can[csipb.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME] {
			if _, err := c.NodeUnstageVolume(ctx, &csipb.NodeUnstageVolumeRequest{VolumeId: v.Handle, StagingTargetPath: v.Staging}); err != nil {
				return err
			}
		}
	}
	if err := removeStaging(v.Staging); err != nil {
		v.stage = suspected // A failed NodeStageVolume can leave something that the driver must undo.
		return leftBehind(v.Driver, err)
	}
	v.stage, v.logged = absent, ""
	m.locked(v, func() { v.Staging = "" })
	return nil
}

func leftBehind(name string, err error) error {
	return fmt.Errorf("CSI driver %s left a mount or files behind; unmount the path or move its files away: %w", name, err)
}
