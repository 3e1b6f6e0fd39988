// Package localvolume defines how a local volume is protected, where its copies are, and where its first data
// comes from. All of this is recorded in annotations of the PersistentVolume, which the API server, the
// scheduler, the controllers, the agents and the clients read.
package localvolume

import (
	"fmt"
	"time"
)

// The annotations with which an administrator configures a PersistentVolume. The provisioner sets them from
// the StorageClass parameters in the comments.
const (
	// AnnotationStandby (standby) is "true" for a standby copy that has reserved capacity on a second node, and "false"
	// for none. Without the annotation, the volume gets an optional standby.
	AnnotationStandby = "muster.io/standby"
	// AnnotationInterval (standbyInterval) is how often the standby is updated.
	AnnotationInterval = "muster.io/standby-interval"
	// AnnotationFailover (failover) is "manual" or "automatic".
	AnnotationFailover = "muster.io/failover"
	// AnnotationMoveOnDrain (moveOnDrain) is "true" if the volume follows a pod that was evicted from a
	// cordoned node.
	AnnotationMoveOnDrain = "muster.io/move-on-drain"
	// AnnotationBackup (backup) is "false" to exclude the volume's data from backups, or "true" to include an
	// ephemeral volume.
	AnnotationBackup = "muster.io/backup"
)

// DefaultInterval is how often a standby is updated by default.
const DefaultInterval = time.Minute

// minInterval is the shortest interval. Each update may pause the volume's pods.
const minInterval = 10 * time.Second

// PolicyAnnotations returns the annotations that make up a Policy.
func PolicyAnnotations() []string {
	return []string{AnnotationStandby, AnnotationInterval, AnnotationFailover, AnnotationMoveOnDrain, AnnotationBackup, AnnotationTrashDays}
}

// PolicyProblem returns why the value of one of the PolicyAnnotations is invalid, or "".
func PolicyProblem(annotation, value string) string {
	a, b := "true", "false"
	switch annotation {
	case AnnotationInterval:
		if d, err := time.ParseDuration(value); err != nil || d < minInterval {
			return fmt.Sprintf("must be a duration of at least %v, such as 5m", minInterval)
		}
		return ""
	case AnnotationTrashDays:
		if _, valid := parseTrashDays(value); !valid {
			return fmt.Sprintf("must be a number of days from 0 to %d", MaxTrashDays)
		}
		return ""
	case AnnotationFailover:
		a, b = "manual", "automatic"
	}
	if value != a && value != b {
		return fmt.Sprintf("must be %s or %s", a, b)
	}
	return ""
}

// Policy is how a volume is protected. The zero value is a volume with backups and an optional standby.
type Policy struct {
	// Standby requests a standby, and NoStandby declines one.
	Standby, NoStandby bool
	// Interval is 0 if the volume neither requests a standby nor names an interval.
	Interval time.Duration
	// Automatic promotes the standby when the primary's node fails.
	Automatic   bool
	MoveOnDrain bool
	SkipBackup  bool
}

// PolicyOf returns the policy in a PersistentVolume's annotations. An invalid value counts as absent.
func PolicyOf(annotations map[string]string) Policy {
	p := Policy{
		Standby:     annotations[AnnotationStandby] == "true",
		NoStandby:   annotations[AnnotationStandby] == "false",
		MoveOnDrain: annotations[AnnotationMoveOnDrain] == "true",
		SkipBackup:  annotations[AnnotationBackup] == "false",
	}
	if p.Standby {
		p.Automatic = annotations[AnnotationFailover] == "automatic"
		p.Interval = DefaultInterval
	}
	d, err := time.ParseDuration(annotations[AnnotationInterval])
	if err == nil && d > 0 && !p.NoStandby {
		p.Interval = d
	}
	return p
}
