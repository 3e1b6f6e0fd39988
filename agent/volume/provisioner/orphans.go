package provisioner

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// Orphans returns the handles of the directories with data that no PersistentVolume of a host refers to, such as volumes
// created after the backup that the cluster was restored from. cached has the host's PersistentVolumes, and may be stale.
func Orphans(ctx context.Context, client *sdk.Client, local directory.Driver, host string, cached []*corev1.PersistentVolume) ([]string, error) {
	handles, err := local.Volumes()
	handles = without(handles, cached)
	if err != nil || len(handles) == 0 {
		return nil, err
	}
	current, err := sdk.List[*corev1.PersistentVolume](ctx, client, sdk.ListOptions{FieldSelector: volumebinding.HostField + "=" + host})
	if err != nil {
		return nil, err
	}
	var orphans []string
	for _, handle := range without(handles, current.Items) {
		retiring, err := isRetiring(ctx, client, host, handle)
		if err != nil {
			return nil, err
		}
		has, err := local.HasData(handle) // A retirement may have finished meanwhile.
		if err != nil {
			return nil, err
		}
		if has && !retiring {
			orphans = append(orphans, handle)
		}
	}
	return orphans, nil
}

// orphanList returns the value of localvolume.AnnotationOrphans, or "".
func (c *Controller) orphanList() string {
	list := localvolume.OrphanList{Dir: c.cfg.Local.Dir}
	for _, handle := range c.orphans[:min(len(c.orphans), localvolume.MaxOrphans)] {
		if has, _ := c.cfg.Local.HasData(handle); has { // It may have been purged or restored since.
			list.Handles = append(list.Handles, handle)
		}
	}
	if len(list.Handles) == 0 {
		return ""
	}
	encoded, _ := json.Marshal(list) // It has only strings.
	return string(encoded)
}

func without(handles []string, volumes []*corev1.PersistentVolume) []string {
	used := map[string]bool{}
	for _, pv := range volumes {
		used[pv.Spec.CSI.VolumeHandle] = true
	}
	return slices.DeleteFunc(handles, func(handle string) bool { return used[handle] })
}

// isRetiring reports whether a volume has moved away from a host, whose directory replication then retires.
func isRetiring(ctx context.Context, client *sdk.Client, host, handle string) (bool, error) {
	pv, err := sdk.Get[*corev1.PersistentVolume](ctx, client, "", handle)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(localvolume.PlacementOf(pv).Former, func(f localvolume.Former) bool { return f.Node == host }), nil
}
