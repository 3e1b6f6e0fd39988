package compose

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/sdk"
)

// ID returns the project as an application.
func (c *Client) ID() application.ID {
	return application.ID{Namespace: c.Namespace, Kind: application.Compose, Name: translate.Name(c.Project)}
}

// revisions returns the application's record in a snapshot.
func (c *Client) revisions(s watched.Snapshot) (*revision.Store, error) {
	name := c.ID().RecordName()
	stored, _ := s.Get(watched.Key{Kind: "ConfigMap", Name: name}).(*corev1.ConfigMap)
	contents, _ := s.Get(watched.Key{Kind: "Secret", Name: name}).(*corev1.Secret)
	return revision.FromObjects(c.API, c.ID(), stored, contents)
}

// recordIn returns the application's record, which is empty if it cannot be read.
func (c *Client) recordIn(s watched.Snapshot) application.Record {
	store, _ := c.revisions(s) // Only a deployment needs a readable record.
	return store.Record()
}

// recordCache keeps each unit's launch from parsing the record, which lists all objects. It is safe for concurrent use.
type recordCache struct {
	mu     sync.Mutex
	stored sdk.Object
	record application.Record
}

// recordIn is Client.recordIn with a result that must not be modified.
func (d *deployment) recordIn(s watched.Snapshot) application.Record {
	d.records.mu.Lock()
	defer d.records.mu.Unlock()
	if stored := s.Get(watched.Key{Kind: "ConfigMap", Name: d.client.ID().RecordName()}); stored != d.records.stored {
		d.records.stored = stored
		d.records.record = d.client.recordIn(s)
	}
	return d.records.record
}

func keyOf(o application.Object) watched.Key { return watched.Key{Kind: o.Kind, Name: o.Name} }

// request says who deploys.
func (d *deployment) request() revision.Request {
	var r revision.Request
	switch {
	case d.rollback != nil:
		r = *d.rollback
	case d.Source != nil:
		r = d.Source.Request
	case d.Paste != nil:
		r.Client.Client = application.Dashboard
		r.Base = d.BaseRevision
	}
	r.Replans = d.replans
	if r.Base != 0 && r.Replans != 0 {
		r.Base = r.Replans
	}
	return r
}

// checkRevision rejects a stale form, and a Git source that may not deploy.
func (d *deployment) checkRevision(ctx context.Context) (err error) {
	d.store, err = d.client.revisions(d.Before)
	if err != nil {
		return err
	}
	return d.store.Check(ctx, d.request())
}

// claimRevision makes the plan the newest revision. It precedes the first change of the project.
func (d *deployment) claimRevision(ctx context.Context) error {
	if err := d.checkNamesAreFree(d.View.Now(), d.plannedKeys()...); err != nil {
		return err
	}
	objects, updated := d.plannedObjects()
	isConfined, err := d.addUntouched(objects, updated)
	if err != nil {
		return err
	}
	content := revision.Content{Domains: d.remembered.Domains, Skip: d.Skip, Capture: d.Plan.Capture, Confined: isConfined}
	if d.Paste != nil {
		content.Input = d.Paste.Input
		content.Unset = d.Paste.Unset
	}
	for _, key := range slices.SortedFunc(maps.Keys(objects), compareKeys) {
		content.Objects = append(content.Objects, objects[key])
	}
	return d.claimContent(ctx, content)
}

func (d *deployment) claimContent(ctx context.Context, content revision.Content) (err error) {
	d.declared = keysOf(content)
	request := d.request()
	request.Before = d.client.observation(d.Before)
	request.Finished = d.finishedSteps()
	if err := d.captureData(ctx, request, content); err != nil {
		return err
	}
	d.claim, err = d.store.Claim(ctx, request, content)
	d.remembered.recorded = d.claim != nil
	return err
}

// captureData takes the moment before the update.
func (d *deployment) captureData(ctx context.Context, request revision.Request, content revision.Content) error {
	repeatsTasks := !d.NoStart && slices.ContainsFunc(d.Units, func(u *unit.Unit) bool { return isTask(u.Workload) })
	captured, err := d.store.Capture(ctx, request, content, repeatsTasks, d.Report.Note)
	if captured.Note != "" {
		d.Report.Note(captured.Note)
	}
	for _, warning := range captured.Warnings {
		d.Report.Warnf("%s", warning)
	}
	return err
}

func keysOf(content revision.Content) map[watched.Key]bool {
	keys := map[watched.Key]bool{}
	for _, raw := range content.Objects {
		var o metav1.PartialObjectMetadata
		_ = json.Unmarshal(raw, &o) // A damaged object has no key.
		keys[watched.Key{Kind: o.Kind, Name: o.Name}] = true
	}
	return keys
}

// addDigests adds the digests of the tags that pods run.
func addDigests(digests map[string]string, pods []*corev1.Pod) {
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			_, digest, _ := strings.Cut(workload.Status(pod, c.Name).ImageID, "@")
			if digest != "" && !strings.Contains(c.Image, "@") {
				digests[c.Image] = digest
			}
		}
	}
}

// observation returns the state of the newest revision's services.
func (c *Client) observation(s watched.Snapshot) application.Observation {
	o := application.Observation{Completed: map[string]string{}, Digests: map[string]string{}}
	working := map[watched.Key]bool{}
	for _, u := range c.Deployed(s) {
		key := watched.KeyOf(u.Workload)
		if template := workload.Template(u.Workload); completion.Finished(u.Workload, template) {
			o.Completed[key.String()] = completion.Hash(template)
		}
		addDigests(o.Digests, workload.ProgressOf(s, u.Workload).Current)
		working[key] = !slices.ContainsFunc(u.Services, func(svc workload.Service) bool {
			return !verdict.Of(s, u.Workload, svc, verdict.Working).Done
		})
	}
	isBroken := func(deployed application.Object) bool { return deployed.Fingerprint != "" && !working[keyOf(deployed)] }
	o.Works = len(working) > 0 && !slices.ContainsFunc(c.recordIn(s).Objects, isBroken)
	return o
}

func compareKeys(a, b watched.Key) int { return strings.Compare(a.String(), b.String()) }

// plannedObjects returns the plan's objects for the services that the deployment updates, and the labels of these services.
// The objects lack what depends on the moment, such as autoscaled replicas.
func (d *deployment) plannedObjects() (objects map[watched.Key]json.RawMessage, updated map[string]bool) {
	updated = map[string]bool{}
	objects = map[watched.Key]json.RawMessage{}
	add := func(o *unstructured.Unstructured) {
		objects[watched.Key{Kind: o.GetKind(), Name: o.GetName()}] = json.RawMessage(txn.JSON(o))
	}
	workloads := map[watched.Key]*unstructured.Unstructured{}
	for _, s := range d.Plan.Services {
		workloads[watched.Key{Kind: s.Workload.GetKind(), Name: s.Workload.GetName()}] = s.Workload
	}
	for _, u := range d.Units {
		key := watched.KeyOf(u.Workload)
		if d.NoRecreate && d.Before.Get(key) != nil {
			continue
		}
		updated[workload.ServiceLabel(u.Workload)] = true
		planned := txn.Manifest{Fields: workloads[key].DeepCopy()}
		planned.Annotate(unit.ServicesAnnotation, txn.JSON(u.Services))
		add(planned.Fields)
	}
	for _, m := range d.Objects {
		if label := workload.ServiceLabel(m.Typed); label == "" || updated[label] {
			add(m.Fields)
		}
	}
	return objects, updated
}

// addUntouched adds the previous revision's objects of the services that keep running as they are. It reports whether
// they are from a confined content.
func (d *deployment) addUntouched(objects map[watched.Key]json.RawMessage, updated map[string]bool) (isConfined bool, _ error) {
	untouched := map[string]bool{}
	for _, u := range d.Deployed(d.Before) {
		label := workload.ServiceLabel(u.Workload)
		if !updated[label] && d.file.Declares(u.Name()) && !d.isUnscheduled(u) {
			untouched[label] = true
		}
	}
	if len(untouched) == 0 {
		return false, nil
	}
	record := d.store.Record()
	previous, _ := d.store.Content(record.Number()) // Without it, the revision covers only the updated services.
	for _, raw := range previous.Objects {
		m, err := manifestOf(raw)
		if err != nil {
			return false, err
		}
		isVolume := m.Key().Kind == update.ClaimKind && d.Before.Get(m.Key()) != nil
		if objects[m.Key()] == nil && (isVolume || untouched[workload.ServiceLabel(m.Typed)]) {
			objects[m.Key()] = raw
		}
	}
	return previous.Confined, nil
}

func manifestOf(raw json.RawMessage) (txn.Manifest, error) {
	o := &unstructured.Unstructured{}
	if err := o.UnmarshalJSON(raw); err != nil { // The error could quote a password.
		return txn.Manifest{}, errors.New("a stored revision has a damaged object")
	}
	return txn.NewManifest(o)
}

// finishRevision stores the outcome of the deployment, and returns its error.
func (d *deployment) finishRevision(ctx context.Context, failure error) error {
	isDeclared := func(o application.Object) bool { return d.declared[keyOf(o)] }
	if failure == nil && d.leavesFailure() {
		_ = d.claim.Finish(ctx, revision.ErrMayRecover, isDeclared) // The command itself has succeeded.
		return nil
	}
	return d.claim.OfferRollback(d.claim.Finish(ctx, failure, isDeclared))
}

// leavesFailure reports whether an `up` that does not wait for all services leaves a service broken. A rollback must not
// choose such a revision.
func (d *deployment) leavesFailure() bool {
	if d.Wait && len(d.Services) == 0 {
		return false
	}
	now := d.View.Now()
	return slices.ContainsFunc(d.Deployed(now), func(u *unit.Unit) bool {
		if !d.declared[watched.KeyOf(u.Workload)] || stopped.Is(u.Workload) {
			return false
		}
		return slices.ContainsFunc(u.Services, func(svc workload.Service) bool {
			fault := verdict.Of(now, u.Workload, svc, verdict.Working).Fault
			return fault != nil && (fault.Cause != "" || fault.Timeout == 0) // The other faults are only delays.
		})
	})
}

// forgetRemoved keeps what `down` or `rm` is about to delete from being drift.
func (c *Client) forgetRemoved(ctx context.Context, s watched.Snapshot, r removal) error {
	store, err := c.revisions(s)
	if err != nil { // A damaged record must not prevent a removal.
		return nil
	}
	deleted := map[watched.Key]bool{}
	for _, u := range r.units {
		deleted[watched.KeyOf(u.Workload)] = true
	}
	for _, o := range slices.Concat(c.disposable(s.WithoutKeys(deleted), nil), r.claims) {
		deleted[watched.KeyOf(o)] = true
	}
	return store.Forget(ctx, c.observation(s), func(o application.Object) bool { return deleted[keyOf(o)] || s.Get(keyOf(o)) == nil })
}

// revisionImages returns the images that the revisions need, as text.
func (c *Client) revisionImages(s watched.Snapshot) string {
	var images []string
	for _, r := range c.recordIn(s).Revisions {
		images = append(images, r.Images...)
	}
	return strings.Join(images, " ")
}
