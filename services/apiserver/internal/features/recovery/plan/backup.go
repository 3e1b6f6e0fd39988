package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/metakey"
)

// Backup is what one backup has of a namespace. Its objects have the names that they are to be restored with.
type Backup struct {
	Name string
	// Namespace is nil if the backup has only released volumes of the namespace.
	Namespace *Object
	// Objects needs only the PVCs and Secrets if a newer backup is Usable.
	Objects []*Object
	// Volumes is indexed by VolumeID.
	Volumes map[string]Saved
}

// Whole reports whether the backup has the namespace from before its deletion began.
func (b Backup) Whole() bool { return b.Namespace != nil && b.Namespace.GetDeletionTimestamp() == nil }

// Usable reports whether the backup is Whole and has more than a new namespace gets, so that it is not of an empty
// successor of the lost namespace.
func (b Backup) Usable() bool {
	return b.Whole() && slices.ContainsFunc(b.Objects, func(o *Object) bool {
		return !derived(o) && (o.GetKind() != "ServiceAccount" || o.GetName() != "default")
	})
}

// Restore describes a restore from backups.
type Restore struct {
	// Backups is ordered newest first. At least one has the namespace, and the PVC if Claim is set.
	Backups []Backup
	// Namespace is the namespace in the backups. Claim restricts the restore to one of its PVCs.
	Namespace, Claim string
	// Copy means that the namespace or the PVC gets another name.
	Copy bool
	// Chosen means that the user has named the backup.
	Chosen bool
	// KeepExisting accepts the data of the PVCs that exist.
	KeepExisting bool
	// Volumes are the cluster's PersistentVolumes.
	Volumes []*Object
	// Awaited has the snapshots that the cluster's PVCs are waiting for, by the name of the PVC.
	Awaited map[string]string
	// MissingHostData returns why the pods of a spec could miss the data of a host path, or "". It may be nil.
	MissingHostData func(spec *corev1.PodSpec, volumeNodes *corev1.VolumeNodeAffinity, path string) string
}

// Base returns the index of the backup whose objects are restored.
func (r *Restore) Base() int {
	for _, good := range []func(Backup) bool{Backup.Usable, Backup.Whole} {
		if at := slices.IndexFunc(r.Backups, good); at >= 0 {
			return at
		}
	}
	return slices.IndexFunc(r.Backups, func(b Backup) bool { return b.Namespace != nil })
}

// ClaimBackup returns the name of the backup that the restore of one PVC uses.
func (r *Restore) ClaimBackup() string { return choose(r.Backups)[0].backup }

// wantsNewest reports whether the user wants the namespace back with its newest data, and not a backup's data.
func (r *Restore) wantsNewest() bool { return !r.Copy && !r.Chosen && r.Claim == "" }

// NewRestore plans a restore with the safeguards of an undo. The steps are not limited to one transaction, and
// cluster needs no history. The error is a Rejection, or an error of the cluster.
func NewRestore(r Restore, cluster Cluster) (Plan, error) {
	p := newPlanner(Request{}, cluster)
	p.backup, p.choices, p.intact = &r, choose(r.Backups), map[Key]bool{}
	p.collectSaved()
	if r.Copy {
		p.omitSources()
	}
	p.omitRecords()
	p.restoreAll()
	p.warnOfGit()
	if p.err != nil {
		return Plan{}, p.err
	}
	p.sortSteps()
	return p.Plan, nil
}

// collectSaved finds the objects to restore: those of the base backup, and what they need from other backups.
func (p *planner) collectSaved() {
	at := p.backup.Base()
	base := p.backup.Backups[at]
	if !base.Whole() {
		p.warn(KeyOf(base.Namespace), "It was being deleted when the backup was taken, so the backup may lack some of its objects.")
	}
	p.deleted.add(base.Namespace)
	for _, o := range base.Objects {
		// A deleted PVC may have been in use for months. Other objects were about to disappear.
		if KeyOf(o).Kind != claimKind && (o.GetDeletionTimestamp() == nil || !base.Whole()) {
			p.deleted.add(o)
		}
	}
	for _, c := range p.choices {
		p.deleted.add(c.claim)
	}
	if p.backup.Claim != "" {
		return
	}
	needed := p.neededClaims(base.Namespace.GetName())
	earlier := func(c choice) bool { return c.lastSeen > at && !needed[KeyOf(c.claim)] }
	// If nothing else was lost, a PVC that only older backups have may be the very loss that the user wants to repair.
	otherLoss := p.lostSince(base.Namespace) || slices.ContainsFunc(p.choices, func(c choice) bool {
		return !earlier(c) && c.data.Snapshot != "" && !ephemeral(c.claim) && p.lostSince(c.claim)
	})
	for _, c := range p.choices {
		if earlier(c) {
			p.omitEarlier(c, base.Name, otherLoss)
		} else if !needed[KeyOf(c.claim)] {
			provisionCopy(c.claim)
		}
	}
	p.addEarlierSecrets(base.Namespace)
}

// provisionCopy requests the volume of a PVC in which a restore has kept data. No pod will, and the PVC is a restore
// point only while it has its data.
func provisionCopy(claim *Object) {
	if claim.GetAnnotations()[metakey.RestoreCopyOf] != "" {
		set(claim, localvolume.AnyNode, "metadata", "annotations", localvolume.AnnotationProvisionOn)
	}
}

// neededClaims returns the PVCs of the saved and the existing workloads. It reports those that are nowhere.
func (p *planner) neededClaims(namespace string) map[Key]bool {
	needed := map[Key]bool{}
	for _, o := range p.deleted.all {
		// Pods and old ReplicaSets follow their controller, whereas an operator's workload shows what the operator needs.
		if ref := metav1.GetControllerOf(o); finished(o) || (ref != nil && (o.GetKind() == podKind || o.GetKind() == "ReplicaSet")) {
			continue
		}
		running := o
		if revision := p.deleted.provenRevision(o); revision != nil {
			running = o.DeepCopy()
			set(running, templateOf(revision), "spec", "template")
		}
		for _, key := range p.deleted.claimsWhenStarted(running) {
			if !needed[key] && p.deleted.byKey[key] == nil && p.get(key, "v1") == nil {
				p.missing(key, "Not restored, because %s. %s needs it.%s", p.absence("this PVC"), KeyOf(o), p.retainedFor(key, ""))
				// A stopped workload may never have had the PVC. If the workload exists, an undo may have stopped it for that PVC.
				p.lastNote().Harmless = len(claimsOf(o)) == 0 && !p.backup.Chosen && p.get(KeyOf(o), o.GroupVersionKind().Version) == nil
			}
			needed[key] = true
		}
	}
	workloads, err := p.cluster.Workloads(namespace)
	p.err = cmp.Or(p.err, err)
	for _, o := range workloads {
		for _, key := range p.deleted.claimsWhenStarted(o) {
			needed[key] = true
		}
	}
	return needed
}

// absence says that the backups lack something.
func (p *planner) absence(what string) string {
	if p.backup.Chosen {
		return "the backup lacks " + what + " (without --from, the other backups are searched)"
	}
	return "the backups lack " + what
}

// omitEarlier drops a PVC that was deleted before the base backup, and that no workload needs.
func (p *planner) omitEarlier(c choice, base string, harmless bool) {
	key := KeyOf(c.claim)
	p.deleted.all = slices.DeleteFunc(p.deleted.all, func(o *Object) bool { return o == c.claim })
	delete(p.deleted.byKey, key)
	if c.data.Snapshot == "" || ephemeral(c.claim) || p.get(key, "v1") != nil {
		return
	}
	p.missing(key, "Not restored, because it was deleted before the newest backup, and no workload uses it. "+
		"To restore it with the objects of its time, add --from %s. To restore only the PVC, add --pvc %s.", c.backup, key.Name)
	p.lastNote().Harmless = harmless
	if !harmless {
		p.lastNote().Message += fmt.Sprintf(" If you deleted it on purpose, add --from %s.", base)
	}
}

// lostSince reports whether a saved Namespace or PVC has been deleted, also if a restore has since created it again.
func (p *planner) lostSince(saved *Object) bool {
	live := p.get(KeyOf(saved), "v1")
	return live == nil || live.GetUID() != saved.GetUID()
}

// addEarlierSecrets adds the Secrets that were lost with an earlier namespace of the same name, because an undo
// brings a namespace back without them.
func (p *planner) addEarlierSecrets(namespace *Object) {
	for _, b := range p.backup.Backups[p.backup.Base():] {
		if b.Namespace == nil || b.Namespace.GetUID() == namespace.GetUID() {
			continue
		}
		for _, o := range b.Objects {
			if key := KeyOf(o); key.Kind == secretKind && p.deleted.byKey[key] == nil && len(p.usersOf(o)) > 0 && p.get(key, "v1") == nil {
				p.deleted.add(o)
				p.warn(key, "It comes from %s, because the newer backups lack it.", b.Name)
			}
		}
	}
}

// copyCommand returns the command that restores a PVC's data alongside the PVC.
func (p *planner) copyCommand(v version) string {
	name := p.backup.Claim
	if name == "" {
		name = v.claim.GetName()
	}
	return fmt.Sprintf("`muster backup restore -n %s --pvc %s --as %[2]s-restored --from %s`", p.backup.Namespace, name, v.backup)
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }
