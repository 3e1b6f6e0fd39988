package plan

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
)

func (p *planner) choiceOf(key Key) choice {
	return p.choices[slices.IndexFunc(p.choices, func(c choice) bool { return c.claim.GetName() == key.Name })]
}

// provide plans the data of a PVC that a restore creates: its retained volume, or the data to transfer. It returns
// false if the PVC must be skipped.
func (p *planner) provide(claim *Object) (data *Saved, ok bool) {
	key := KeyOf(claim)
	c := p.choiceOf(key)
	if c.rival != nil {
		p.reject("%s was emptied or replaced between the backups, so choose its data: --from %s has %s, and --from %s has %s from before that",
			key, c.backup, c.version, c.rival.backup, c.rival)
		return nil, false
	}
	if !sameVolume(c.claim, c.all[0].claim) {
		p.warn(key, "The data comes from %s, because the newer backups have an empty PVC of the same name.", c.backup)
	} else if c.lastSeen > p.backup.Base() || c.backup != c.all[0].backup {
		p.warn(key, "The data comes from %s, because the newer backups lack it.", c.backup)
	}
	name, saved := text(claim, "spec", "volumeName"), c.data.Snapshot != ""
	if !p.backup.Copy && name != "" && (p.backup.wantsNewest() || !saved) {
		if volume, reason := p.retainedVolume(claim); reason == "" && (!saved || p.readable(volume)) {
			if p.reserve(volume, claim) {
				p.warn(key, "It is bound to the retained %s again, whose data is at least as new as the backup's.%s",
					KeyOf(volume), p.retainedFor(key, name))
			}
			return nil, true
		}
	}
	others := p.retainedFor(key, "")
	switch {
	case saved:
		if c.data.Retained && !p.backup.Copy && p.get(Key{Kind: volumeKind, Name: name}, "v1") == nil {
			others += fmt.Sprintf(" The node of the retained volume %s may still have newer data: see `muster volume adopt`.", name)
		}
		if others != "" {
			p.warn(key, "It gets the backup's data.%s", others)
		}
		return &c.data, true
	case p.backup.Claim != "":
		p.reject("%s; `muster backup` lists the volumes that are not backed up.%s", p.absence("the data of "+key.String()), others)
	case neverHadData(claim):
		return nil, true
	default:
		unset(claim, "spec", "volumeName")
		p.skip(claim, "Not restored, because %s. To start with an empty volume, create the PVC, and restore again with --keep-existing.%s",
			p.absence("its data"), others)
	}
	return nil, false
}

// readable reports whether a volume's data is on a node of the cluster, as far as the objects show.
func (p *planner) readable(volume *Object) bool {
	pv := typed[corev1.PersistentVolume](volume)
	if _, waiting := localvolume.SourceOf(pv); waiting || localvolume.DataLost(pv) != "" {
		return false
	}
	exists, _ := p.cluster.NodeOf(pv)
	return exists
}

// retainedFor returns a sentence for each retained volume that belonged to a PVC's name, except one.
func (p *planner) retainedFor(claim Key, except string) (sentences string) {
	for _, volume := range p.backup.Volumes {
		ref := Key{claimKind, text(volume, "spec", "claimRef", "namespace"), text(volume, "spec", "claimRef", "name")}
		if ref == claim && volume.GetName() != except && retained(volume) {
			sentences += fmt.Sprintf(" The retained %s belonged to this PVC, may have newer data, and is left unchanged.", KeyOf(volume))
		}
	}
	return sentences
}

// keep decides whether an existing PVC has what the user wants from a restore. It returns the data to request if an
// earlier restore of the PVC has not finished.
func (p *planner) keep(live *Object) *Saved {
	key := KeyOf(live)
	c := p.choiceOf(key)
	name, pv := text(live, "spec", "volumeName"), &corev1.PersistentVolume{}
	var volume *Object
	if name != "" {
		volume = p.get(Key{Kind: volumeKind, Name: name}, "v1")
	}
	if volume != nil {
		pv = typed[corev1.PersistentVolume](volume)
	}
	awaited, marked := p.backup.Awaited[key.Name], markedFor(live, volume)
	if c.has(awaited) || (awaited == "" && marked != "" && marked == c.data.Snapshot) {
		p.intact[key] = true
		return &c.data
	}
	original, whole := sameVolume(live, c.claim), p.backup.Claim == ""
	replaced := !original || (c.rival != nil && !sameVolume(live, c.rival.claim))
	restoredFrom := pv.Annotations[AnnotationRestoredFrom]
	switch {
	case awaited != "" && name != "":
		p.missing(key, "Not restored, because it is waiting for another restore: see `kubectl describe %s`. "+
			"After the restore of a cluster, its node or standby may have newer data, which deleting the PVC would delete.%s",
			key.argument(), p.alternatives(c))
	case awaited != "":
		p.missing(key, "Not restored, because it is waiting for the data of another backup. It has no data yet: delete it, and restore again.")
	case localvolume.DataLost(pv) != "":
		p.missing(key, "Not restored, because it exists, and its node has lost the data. %s.%s", localvolume.LossAdvice(pv), p.alternatives(c))
	case name != "" && volume == nil:
		p.missing(key, "Not restored, because it exists, and persistentvolume/%s does not. A node may still have the data: "+
			"see `muster volume adopt`.%s", name, p.alternatives(c))
	case volume != nil && !mayBind(pv, live):
		p.missing(key, "Not restored, because it exists, and cannot bind to %s, whose claimRef names another PVC or an earlier PVC of "+
			"this name. It has no volume: delete it, and restore again.", KeyOf(volume))
	case whole && marked == "" && c.data.Snapshot == "" && (p.backup.KeepExisting || neverHadData(c.claim)):
		p.intact[key] = true
	case marked != "", neverHadData(live) && !neverHadData(c.claim):
		p.missing(key, "Not restored, because it exists without a volume. It has no data: stop what creates it, delete it, and restore again.%s",
			p.retainedFor(key, ""))
	case whole && c.has(restoredFrom) && (!original || restoredFrom == c.data.Snapshot):
		p.intact[key] = true
		p.warn(key, "An earlier restore gave it the backup's data. It keeps the changes since then.")
	case p.backup.wantsNewest() && volume != nil && original && c.rival == nil && live.GetUID() != c.claim.GetUID():
		p.intact[key] = true
		if p.available(volume, key) {
			p.warn(key, "It is bound to its retained %s, whose data is at least as new as the backup's.", KeyOf(volume))
		}
	case p.backup.KeepExisting:
		p.intact[key] = true
		p.warn(key, "It keeps its present data.")
		if replaced {
			p.lastNote().Message += " It has taken the name of an earlier PVC, and may be empty." + p.alternatives(c)
		}
	default:
		p.intact[key] = original && c.rival == nil
		what := "it exists"
		if replaced {
			what = "another PVC, which may be empty, has taken its name"
		}
		p.missing(key, "Not restored, because %s, and a restore overwrites nothing.%s%s", what, p.alternatives(c), p.retainedFor(key, pv.Name))
		if c.data.Snapshot == "" {
			p.lastNote().Message += " Also, " + p.absence("its data") + "."
		}
		if whole {
			p.lastNote().Message += " To accept the present data, add --keep-existing."
		}
	}
	return nil
}

// mayBind reports whether a volume is free, or is bound to or reserved for a PVC.
func mayBind(pv *corev1.PersistentVolume, claim *Object) bool {
	ref := pv.Spec.ClaimRef
	return ref == nil || (ref.Namespace == claim.GetNamespace() && ref.Name == claim.GetName() && (ref.UID == "" || ref.UID == claim.GetUID()))
}

// alternatives returns sentences that say how to get the saved data of an existing PVC.
func (p *planner) alternatives(c choice) (sentences string) {
	if c.data.Snapshot != "" {
		sentences = fmt.Sprintf(" For a copy of the backup's data (%s), run %s.", c.version, p.copyCommand(c.version))
	}
	if c.rival != nil {
		sentences += fmt.Sprintf(" For the data from before it was emptied or replaced (%s), run %s.", c.rival, p.copyCommand(*c.rival))
	}
	return sentences
}
