package trash

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica/disk"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

const day = 24 * time.Hour

// idOf returns the ID for a text that is unique on this node.
func (t *Trash) idOf(text string) string {
	sum := sha256.Sum256([]byte(t.cfg.Node + "/" + text))
	return hex.EncodeToString(sum[:6])
}

// newEntry returns the entry for a volume's present data, or nil if the trash does not keep that data.
func (t *Trash) newEntry(pv *corev1.PersistentVolume, reason trashv1.Reason) (*trashv1.Entry, error) {
	handle := pv.Spec.CSI.VolumeHandle
	if err := directory.CheckHandle(handle); err != nil {
		return nil, err
	}
	days := localvolume.TrashDays(pv.Annotations, t.cfg.Days)
	if days == 0 {
		return nil, nil
	}
	has, err := t.cfg.Local.HasData(handle)
	if err != nil || (!has && !t.keepsEmpty(pv, reason)) {
		return nil, err
	}
	claim, mounted := &trashv1.Claim{}, t.cfg.Local.MountedClaim(handle)
	if ref := pv.Spec.ClaimRef; ref != nil {
		claim.Namespace, claim.Name, claim.Uid = ref.Namespace, ref.Name, string(ref.UID)
		claim.Revision, _ = strconv.ParseUint(ref.ResourceVersion, 10, 64) // No namespace owns the revision 0.
	}
	if t.cfg.Local.Claim(handle) == claim.GetNamespace()+"/"+claim.GetName() {
		if mounted.Ephemeral {
			return nil, nil
		}
		claim.Labels, claim.Annotations = mounted.Labels, mounted.Annotations
	}
	moment := localvolume.MomentOf(pv)
	if reason == trashv1.Reason_REASON_DELETED && slices.Contains(moment.GetClaims(), claim.GetName()) { // A restore has replaced the data.
		reason = trashv1.Reason_REASON_OVERWRITTEN
	} else {
		moment = nil
	}
	now := time.Now()
	return &trashv1.Entry{
		Id: t.idOf(rand.Text()), Reason: reason, Moment: moment, Claim: claim, Volume: describe(pv), Empty: !has,
		Time: timestamppb.New(now), Expires: timestamppb.New(now.Add(time.Duration(days) * day)),
	}, nil
}

// keepsEmpty reports whether a volume without files gets an entry, which tells an undo that no data is missing.
func (t *Trash) keepsEmpty(pv *corev1.PersistentVolume, reason trashv1.Reason) bool {
	_, waiting := localvolume.SourceOf(pv)
	_, err := os.Lstat(t.cfg.Local.Path(pv.Spec.CSI.VolumeHandle))
	return err == nil && reason == trashv1.Reason_REASON_DELETED && !waiting && localvolume.DataLost(pv) == ""
}

func describe(pv *corev1.PersistentVolume) *trashv1.Volume {
	v := &trashv1.Volume{
		Handle: pv.Spec.CSI.VolumeHandle, Size: volumebinding.Size(pv.Spec.Capacity), StorageClass: volumebinding.VolumeClass(pv),
		MountOptions: pv.Spec.MountOptions, ReclaimPolicy: string(pv.Spec.PersistentVolumeReclaimPolicy), Policy: map[string]string{},
	}
	for _, mode := range pv.Spec.AccessModes {
		v.AccessModes = append(v.AccessModes, string(mode))
	}
	for _, key := range localvolume.PolicyAnnotations() {
		if value, ok := pv.Annotations[key]; ok {
			v.Policy[key] = value
		}
	}
	return v
}

// lasting returns the entries that do not expire, because nobody has asked to delete their data. They stay in place.
func (t *Trash) lasting(ctx context.Context) (entries []*trashv1.Entry, _ error) {
	orphans, err := t.cfg.Orphans(ctx)
	if err != nil {
		return nil, err
	}
	for _, handle := range orphans {
		entries = append(entries, t.lastingEntry(handle, handle, trashv1.Reason_REASON_ORPHANED))
	}
	copies, err := directory.Driver{Dir: t.cfg.Local.Path(disk.AsideDir)}.WithData()
	for _, name := range copies {
		handle, since := disk.ParseAside(name)
		e := t.lastingEntry(filepath.Join(disk.AsideDir, name), handle, trashv1.Reason_REASON_SET_ASIDE)
		if !since.IsZero() {
			e.Time = timestamppb.New(since)
		}
		entries = append(entries, e)
	}
	return entries, err
}

// lastingEntry describes a directory below the volumes directory by what its last mount has recorded.
func (t *Trash) lastingEntry(dir, handle string, reason trashv1.Reason) *trashv1.Entry {
	mounted := t.cfg.Local.MountedClaim(dir)
	namespace, name, _ := strings.Cut(t.cfg.Local.Claim(dir), "/")
	return &trashv1.Entry{
		Id: t.idOf(dir), Node: t.cfg.Node, Path: t.cfg.Local.Path(dir), Reason: reason,
		Claim: &trashv1.Claim{Namespace: namespace, Name: name, Labels: mounted.Labels, Annotations: mounted.Annotations},
		Volume: &trashv1.Volume{
			Handle: handle, Size: mounted.Size, StorageClass: cmp.Or(mounted.StorageClass, volumebinding.LocalClass),
			AccessModes: []string{string(corev1.ReadWriteOnce)}, ReclaimPolicy: string(corev1.PersistentVolumeReclaimRetain),
		},
	}
}
