package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

const (
	// standbyGrace is how long a new volume takes to get an optional standby with a first copy.
	standbyGrace = 3 * time.Minute
	// maxShortfalls limits the reasons that one notice explains.
	maxShortfalls = 4
)

// shortfalls has the names of PVCs by the reason for which they have less than the default protection.
type shortfalls map[string][]string

func (all shortfalls) add(claim *corev1.PersistentVolumeClaim, why string) {
	if why != "" {
		all[why] = append(all[why], claim.Namespace+"/"+claim.Name)
	}
}

func (all shortfalls) names() []string {
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(all))...)))
}

// String returns a sentence for each of the first reasons.
func (all shortfalls) String() string {
	var sentences []string
	for _, why := range slices.Sorted(maps.Keys(all)) {
		sentences = append(sentences, advice.Enumerate(slices.Sorted(slices.Values(all[why])))+": "+sentence(why))
	}
	return strings.Join(sentences[:min(len(sentences), maxShortfalls)], " ")
}

// lessProtected names the volumes that would lose more than about a minute of writes with their node, or more than an
// hour with all machines. backups is nil for a caller who may not read it.
func (s *noticeRules) lessProtected(backups *backupv1.GetStatusResponse) {
	noStandby := shortfalls{}
	noBackup := shortfalls{}
	for pv := range each[corev1.PersistentVolume](s.scan, volumes, "") {
		to := pv.Spec.ClaimRef
		if to == nil || (s.namespace != "" && to.Namespace != s.namespace) {
			continue
		}
		claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, to.Namespace, to.Name})
		if claim == nil || !s.past(pv.CreationTimestamp.Time, standbyGrace) {
			continue
		}
		if volumebinding.LocalHost(pv) != "" && localvolume.StandbyByDefault(pv, claim) {
			noStandby.add(claim, s.standbyShortfall(pv, claim))
		}
		if backups != nil && localvolume.HasLastingData(pv, claim) {
			noBackup.add(claim, backupShortfall(pv, backups))
		}
	}
	if names := noStandby.names(); len(names) > 0 {
		s.add(&problem{
			cause:       finding.NoCurrentStandby,
			title:       advice.Count(len(names), "volume") + " would lose more than a minute of writes if a node failed",
			explanation: noStandby.String(),
			next: "Add a node or disk space, or put large, busy volumes on XFS or btrfs. " +
				"To do without a standby, annotate the PersistentVolume with " + localvolume.AnnotationStandby + "=false.",
			command: forAdmin("muster volume list -A"),
		}, names...)
	}
	if names := noBackup.names(); len(names) > 0 {
		s.add(&problem{
			cause:       finding.NoHourlyBackup,
			title:       advice.Count(len(names), "volume") + " would lose more than an hour of writes if all machines were lost",
			explanation: noBackup.String(),
			next:        "Check that backups are set up and run every hour. Protect other than local volumes with their storage system.",
			command:     onCluster(advice.OpenBackups),
		}, names...)
	}
}

// standbyShortfall returns why a local volume's standby is not about a minute old, or "". It omits what is a problem.
func (s *noticeRules) standbyShortfall(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) string {
	placement := localvolume.PlacementOf(pv)
	isRequested := localvolume.PolicyOf(pv.Annotations).Standby || (placement.Standby != "" && !placement.Optional)
	_, isFilling := localvolume.SourceOf(pv)
	if isRequested || isFilling || localvolume.DataLost(pv) != "" || placement.Reason == localvolume.ProblemPrimaryNotReady {
		return ""
	}
	copied := localvolume.StandbyTime(claim)
	interval := localvolume.LengthenedInterval(pv.Annotations)
	switch {
	case placement.Standby == "":
		return cmp.Or(placement.Problem, "Only one node has the data")
	case copied.IsZero():
		return cmp.Or(localvolume.StandbyCondition(claim).Message, "The first copy to node "+placement.Standby+" has not finished")
	case s.past(copied, localvolume.StaleAfter(pv.Annotations)):
		return fmt.Sprintf("The standby on node %s has not been updated since %s", placement.Standby, copied.UTC().Format(copyTime))
	case interval > 0:
		return "The standby is updated only every " + duration.ShortHumanDuration(interval) + ", because more frequent updates would slow down the pods or the network"
	}
	return ""
}

// backupShortfall returns why a volume has no hourly backups, or "". Failed backups are problems.
func backupShortfall(pv *corev1.PersistentVolume, backups *backupv1.GetStatusResponse) string {
	isHostPath := pv.Spec.HostPath != nil || pv.Spec.Local != nil
	if volumebinding.LocalHost(pv) == "" && !isHostPath {
		return "Backups include only local volumes and host paths"
	}
	if why := cmp.Or(backups.GetInactive(), backups.GetVolumesInactive()); why != "" {
		return "No backup has the data (" + why + ")"
	}
	if slices.ContainsFunc(backups.GetVolumes(), func(v *backupv1.Volume) bool { return v.GetUnpaused() && v.GetName() == pv.Name }) {
		return "The volume is too busy to be paused, so a database may not start from its backups. Add a hook that writes a dump, or use XFS or btrfs"
	}
	var shortest time.Duration
	for _, place := range backups.GetPlaces() {
		every := place.GetEvery().AsDuration()
		if every > 0 && !place.GetOwnDisk() {
			shortest = min(cmp.Or(shortest, every), every)
		}
	}
	switch {
	case shortest == 0:
		return "No backups are scheduled"
	case shortest > time.Hour:
		return "Backups are taken only every " + duration.ShortHumanDuration(shortest)
	}
	return ""
}
