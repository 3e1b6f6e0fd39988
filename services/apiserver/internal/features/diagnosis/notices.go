package diagnosis

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/poddata"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// maxNotices limits the notices of a response.
const maxNotices = 20

// Dismissal names a notice by its ID, and by the namespace of its subject.
type Dismissal struct{ Namespace, ID string }

// noticeRules find missing protection. A notice explains no failure, so it takes no part in the search for problems.
type noticeRules struct {
	*scan
	notices []*problem
}

// findNotices returns the notices that are not dismissed.
func findNotices(s *scan, controlPlane *viewv1.GetControlPlaneResponse) (out []*viewv1.Problem) {
	rules := &noticeRules{scan: s}
	if s.namespace == "" {
		rules.recoveryKey(controlPlane.GetBackups())
		rules.orphans()
		rules.ignoredFlags(controlPlane.GetRaft())
	}
	rules.lessProtected(controlPlane.GetBackups())
	rules.twoWriters()
	if len(rules.notices) == 0 {
		return nil
	}
	dismissed := s.source.Dismissed()
	for _, n := range rules.notices {
		if len(out) < maxNotices && !dismissed[Dismissal{n.subject.namespace, n.id}] {
			out = append(out, s.message(n))
		}
	}
	return out
}

// add records a notice. A change of one of the facts ends its dismissal.
func (s *noticeRules) add(n *problem, facts ...string) {
	sum := sha256.Sum256([]byte(identify(n.subject.id(n.cause), facts...)))
	n.id = fmt.Sprintf("%x", sum[:4])
	s.notices = append(s.notices, n)
}

func (s *noticeRules) recoveryKey(backups *backupv1.GetStatusResponse) {
	if backups.GetKeyFetched() != nil || !slices.ContainsFunc(backups.GetPlaces(), worthKeeping) {
		return
	}
	s.add(&problem{
		cause:       finding.RecoveryKeyNotFetched,
		title:       "The recovery key has not been fetched",
		explanation: "Only the servers have the key, so the backups are unreadable if the servers are lost.",
		next:        "Save the key, and store the file elsewhere.",
		command:     onCluster(advice.SaveRecoveryKey),
	}, backups.GetKeyId())
}

// worthKeeping reports whether a destination has a backup with volumes, or a backup in a bucket. The default directory is
// lost together with the key anyway.
func worthKeeping(place *backupv1.Place) bool {
	inBucket := strings.HasPrefix(place.GetLocation(), "s3://")
	return slices.ContainsFunc(place.GetFiles(), func(f *backupv1.File) bool { return inBucket || f.GetVolumes() > 0 })
}

// orphans omits the directories that have a PersistentVolume, which secondCopies evaluates.
func (s *noticeRules) orphans() {
	for item := range s.source.Items(nodes.resource, "") {
		node := ref{kind: nodes, name: item.Summary().Name}
		list := orphansOf(s.scan, node.name)
		handles := slices.DeleteFunc(list.Handles, func(handle string) bool {
			_, missing := get[corev1.PersistentVolume](s.scan, ref{kind: volumes, name: handle})
			return !missing
		})
		if len(handles) == 0 {
			continue
		}
		slices.Sort(handles)
		s.add(&problem{
			cause:   finding.OrphanedData,
			subject: node,
			title:   fmt.Sprintf("Node %s has %s", node.name, advice.Count(len(handles), "orphaned volume")),
			explanation: fmt.Sprintf("No PersistentVolume refers to this data in %s, so no backup includes it. "+
				"After a cluster restore, it may be the newest data of an application.", list.Dir),
			next:    "List the data. Adopt what you need before you deploy its workload, and purge the rest.",
			command: forAdmin("muster volume adopt"),
		}, handles...)
	}
}

// twoWriters decodes only the Deployments of namespaces that have a PVC.
func (s *noticeRules) twoWriters() {
	var last string
	for item := range s.source.Items(claims.resource, s.namespace) {
		namespace := item.Summary().Namespace
		if namespace == last {
			continue
		}
		last = namespace
		for d := range each[appsv1.Deployment](s.scan, deployments, namespace) {
			if claim := s.sharedInUpdates(d); claim != "" {
				s.add(twoWritersOf(d, claim))
			}
		}
	}
}

// sharedInUpdates returns a ReadWriteOnce PVC that has two writers only while a Deployment is updated, or "".
func (s *noticeRules) sharedInUpdates(d *appsv1.Deployment) string {
	if d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType || ptr.Deref(d.Spec.Replicas, 1) != 1 || d.DeletionTimestamp != nil {
		return ""
	}
	for _, l := range poddata.Of(&d.Spec.Template.Spec) {
		if l.Kind != poddata.Claim || !l.Writable || dockercompat.IsSeeded(&d.Spec.Template, l.Volume) {
			continue
		}
		claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, d.Namespace, l.Name})
		if claim != nil && slices.Equal(claim.Spec.AccessModes, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}) {
			return claim.Name
		}
	}
	return ""
}

func twoWritersOf(d *appsv1.Deployment, claim string) *problem {
	const recreate = `{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}`
	subject := deployments.of(d)
	return &problem{
		cause:   finding.TwoWriters,
		subject: subject,
		title:   "Updates of " + d.Name + " run two writers on one volume",
		explanation: fmt.Sprintf("A rolling update starts the new pod before the old pod has stopped, and both write to PVC %s. "+
			"That can corrupt a database.", claim),
		next:    "Set the strategy Recreate, also in the Deployment's manifest.",
		command: subject.needs("patch", advice.CommandLine("kubectl patch deployment/%s -n %s -p %s", d.Name, d.Namespace, recreate)).or(subject.edit()),
	}
}
