package plan

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// AnnotationRestoredFrom on a PersistentVolume is the snapshot that a restore has completely transferred into it.
const AnnotationRestoredFrom = "muster.io/restored-from"

// Saved is a volume in a backup.
type Saved struct {
	// Snapshot identifies the data. It is empty if the backup lacks the data.
	Snapshot string
	// Place is the destination that has the snapshot.
	Place string
	Taken time.Time
	// Size is the total size of the files, in bytes.
	Size int64
	// Restored means that the volume's first data came from a backup.
	Restored bool
	// Retained means that the data outlives the PersistentVolume, on its node.
	Retained bool
}

// VolumeID identifies the volume of a PVC, also if the PVC still waits for a restore to create that volume.
func VolumeID(claim *Object) string {
	return cmp.Or(text(claim, "spec", "volumeName"), string(claim.GetUID()))
}

// version is a PVC in one backup.
type version struct {
	backup string
	claim  *Object
	data   Saved
}

func (v version) String() string {
	if v.data.Snapshot == "" {
		return "no data"
	}
	return fmt.Sprintf("%d bytes as of %s", v.data.Size, formatTime(v.data.Taken))
}

// sameVolume reports whether two PVCs have had one continuous set of data.
func sameVolume(a, b *Object) bool { return a.GetUID() == b.GetUID() || VolumeID(a) == VolumeID(b) }

// neverHadData reports whether a PVC has had no volume, and was not waiting for a restore.
func neverHadData(claim *Object) bool {
	return text(claim, "spec", "volumeName") == "" && claim.GetAnnotations()[localvolume.AnnotationRestore] == ""
}

// choice is the version of a PVC to restore.
type choice struct {
	version
	// all has the versions of the PVC's name, newest first, and lastSeen is the index of the first one's backup.
	all      []version
	lastSeen int
	// rival is another version that the user may want instead. Only the user can decide between the two.
	rival *version
}

// choose returns a choice for each PVC of the backups, ordered by name.
func choose(backups []Backup) (choices []choice) {
	byName := map[string]choice{}
	for i, b := range backups {
		for _, o := range b.Objects {
			if KeyOf(o).Kind != claimKind {
				continue
			}
			c, seen := byName[o.GetName()]
			if !seen {
				c.lastSeen = i
			}
			c.all = append(c.all, version{b.Name, o, b.Volumes[VolumeID(o)]})
			byName[o.GetName()] = c
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		c := byName[name]
		c.version, c.rival = pick(c.all)
		c.data = newestData(backups, VolumeID(c.claim), c.data)
		choices = append(choices, c)
	}
	return choices
}

// newestData looks for later data of a volume, because a released volume is backed up without its PVC. Within one
// destination the order of the backups decides, because a clock may have been wrong.
func newestData(backups []Backup, id string, data Saved) Saved {
	seen := map[string]bool{}
	for _, b := range backups {
		other := b.Volumes[id]
		if other.Size == 0 || seen[other.Place] {
			continue
		}
		seen[other.Place] = true
		if other.Taken.After(data.Taken) {
			data = other
		}
	}
	return data
}

// pick returns the newest version with data. A StatefulSet replaces a lost PVC with an empty one, which its
// application may then initialize, so a newer volume of the same name is not necessarily the one to restore.
func pick(versions []version) (picked version, rival *version) {
	picked = versions[0]
	for i, older := range versions {
		same := sameVolume(picked.claim, older.claim)
		switch {
		case older.data.Snapshot == "":
		case picked.data.Snapshot == "" && (same || neverHadData(picked.claim)):
			picked = older
		case older.data.Size == 0, same && picked.data.Size > 0:
		case !same && picked.data.Snapshot != "" && picked.data.Size == 0:
			picked = older
		case !same && picked.data.Size > 0 && replacesOnPurpose(picked, older):
			return picked, nil
		default:
			return picked, &versions[i]
		}
	}
	return picked, nil
}

// replacesOnPurpose reports whether a user chose the first data of a volume: a backup, a snapshot or an existing volume.
func replacesOnPurpose(newer, older version) bool {
	named := text(newer.claim, "spec", "volumeName") != "" && newer.claim.GetAnnotations()[volumebinding.AnnotationBoundByController] == ""
	source := field(newer.claim, "spec", "dataSource")
	// The data source of a StatefulSet's template is the same each time.
	return newer.data.Restored || named || (source != nil && !reflect.DeepEqual(source, field(older.claim, "spec", "dataSource")))
}

// has reports whether a snapshot is one of the PVC's.
func (c choice) has(snapshot string) bool {
	if snapshot == "" {
		return false
	}
	return snapshot == c.data.Snapshot || slices.ContainsFunc(c.all, func(v version) bool { return v.data.Snapshot == snapshot })
}
