package autobackup

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// registryTitle names the registry in messages.
const registryTitle = "the built-in registry"

// volumePlaces returns the destinations that receive volumes, or why there are none.
func (s *Service) volumePlaces(view state.View) (places map[string]bool, inactive string) {
	places = map[string]bool{}
	inactive = "no backup destination is configured: run `muster backup setup`"
	for _, known := range s.currentServers(view) {
		if known.Volumes {
			places[known.Place] = true
		} else if known.NoVolumes {
			inactive = "the servers have backup-volumes set to false"
		}
	}
	if len(places) == 0 {
		return nil, inactive
	}
	return places, ""
}

// describeVolumes returns the status of each volume.
func (s *Service) describeVolumes(view state.View, volumes []volume) (out []*backupv1.Volume) {
	places, inactive := s.volumePlaces(view)
	newest := map[string]backup.Volume{}
	failures := map[string]string{}
	failedPlaces := map[string][]string{}
	for _, r := range backup.AllVolumes(view) {
		if r.Taken.After(newest[r.Handle].Taken) {
			newest[r.Handle] = r
		}
		if !places[r.Place] || r.Error == "" {
			continue
		}
		failedPlaces[r.Handle] = append(failedPlaces[r.Handle], r.Place)
		failures[r.Handle] = r.Error
		if len(places) > 1 {
			failures[r.Handle] = r.Place + ": " + r.Error
		}
	}
	for _, v := range volumes {
		last := cmp.Or(v.awaited, newest[v.handle])
		status := v.describe(last)
		status.State, status.Reason = v.backupState(last, failures[v.handle], places, inactive)
		failed := status.State == backupv1.VolumeState_VOLUME_STATE_FAILED
		if failed && v.lost == "" {
			status.FailedPlaces = failedPlaces[v.handle]
		}
		if failed && v.released {
			status.Reason = "the retained PersistentVolume " + v.name + " of a former PVC: " + status.Reason
		}
		out = append(out, status)
	}
	return out
}

// describe returns a volume's status without its state. last is its newest backup, and may be zero.
func (v volume) describe(last backup.Volume) *backupv1.Volume {
	status := &backupv1.Volume{
		Name:      v.name,
		Namespace: v.namespace,
		Claim:     v.claim,
		HostPath:  v.hostPath,
		Node:      v.nodeName,
		Workloads: v.workloads,
		Taken:     stamp(last.Taken),
		Size:      last.Size,
		Snapshot:  last.Snapshot,

		Unpaused:           last.Unpaused,
		ConsistentSnapshot: last.ConsistentSnapshot,
	}
	if last.Snapshot != "" {
		status.Repository = last.Location + "/" + last.Repository
	}
	return status
}

// backupState returns a volume's state, and the reason for it. places and inactive are the results of volumePlaces.
func (v volume) backupState(last backup.Volume, failure string, places map[string]bool, inactive string) (backupv1.VolumeState, string) {
	isNewPath := v.hostPath != "" && v.skipped == backupv1.VolumeState_VOLUME_STATE_PENDING
	eligible := isNewPath || (v.handle != "" && v.name != "" && v.awaited.Snapshot == "")
	switch {
	case inactive != "" && eligible:
		return backupv1.VolumeState_VOLUME_STATE_UNPROTECTED, inactive
	case v.reason != "":
		return v.skipped, v.reason
	case v.lost != "":
		return backupv1.VolumeState_VOLUME_STATE_FAILED, "node " + v.host + " has lost its data: " + v.lost
	case failure != "":
		return backupv1.VolumeState_VOLUME_STATE_FAILED, failure
	case v.unused && last.Snapshot == "":
		return backupv1.VolumeState_VOLUME_STATE_PENDING, "no pod has mounted the volume yet"
	case !places[last.Place]:
		return backupv1.VolumeState_VOLUME_STATE_PENDING, "the next backup will include the volume"
	default:
		return backupv1.VolumeState_VOLUME_STATE_PROTECTED, ""
	}
}

// failedVolumes describes the volumes that failed in a destination, and the local volumes that had to be skipped.
func failedVolumes(view state.View, place string) (failures []string) {
	volumes := volumesIn(view)
	// A volume that was deleted during the backup has not failed.
	titles := map[string]string{backup.RegistryHandle: registryTitle}
	for _, v := range volumes {
		if v.skipped != backupv1.VolumeState_VOLUME_STATE_EXCLUDED {
			titles[v.handle] = v.title()
		}
	}
	for _, r := range backup.AllVolumes(view) {
		if title, exists := titles[r.Handle]; exists && r.Place == place && r.Error != "" {
			failures = append(failures, title+": "+r.Error)
		}
	}
	for _, v := range volumes {
		if v.host != "" && v.skipped == backupv1.VolumeState_VOLUME_STATE_UNPROTECTED {
			failures = append(failures, v.title()+": "+v.reason)
		}
	}
	return failures
}

// outdatedVolumes counts the volumes that a destination has not backed up since a time. It is 0 below level.DefaultProtection.
func outdatedVolumes(view state.View, place string, since time.Time) (count uint32) {
	if view.Level() < level.DefaultProtection {
		return 0
	}
	for _, v := range volumesIn(view) {
		last := read[backup.Volume](view, backup.Volume{Place: place, Handle: v.handle}.Key()).value
		hasNoData := v.unused && last.Snapshot == ""
		if v.reason == "" && !hasNoData && last.Taken.Before(since) {
			count++
		}
	}
	return count
}

// volumeFailures summarizes failedVolumes. It returns nil if there are none.
func volumeFailures(view state.View, place string) error {
	failures := failedVolumes(view, place)
	switch len(failures) {
	case 0:
		return nil
	case 1:
		return errors.New(failures[0])
	}
	return fmt.Errorf("%d volumes, such as %s", len(failures), failures[0])
}

// titleOf names the volume of a record in messages.
func titleOf(r backup.Volume) string {
	if r.Handle == backup.RegistryHandle {
		return registryTitle
	}
	if r.HostPath != "" {
		return hostpaths.Title(r.Node, r.HostPath)
	}
	return volume{name: r.Handle, namespace: r.Namespace, claim: r.Claim}.title()
}
