package edits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/filesimage"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/sdk"
)

const (
	// patchManager writes a template's volumes, and then passes them to the manager of `up`.
	patchManager = translate.Manager + "-files"
	// replaceTimeout limits the replacement of a Secret, which an interrupt does not stop.
	replaceTimeout = 30 * time.Second
)

// Write replaces the Secrets and the volumes. It returns the workloads that it has changed. A Job is immutable, so it
// needs NextJob.
func (p *Plan) Write(ctx context.Context, api *sdk.Client) (changed []sdk.Object, _ error) {
	for _, e := range p.Secrets {
		if err := e.write(ctx, api); err != nil {
			return nil, fmt.Errorf("replace secret/%s, which has %s: %w", e.New.Name, e.Name, txn.Reason(err))
		}
	}
	for _, v := range p.Volumes {
		if v.New == nil {
			continue
		}
		if _, err := new(sdk.Transaction).Add(manifest(v.New).Apply()).Commit(ctx, api); err != nil {
			return nil, fmt.Errorf("create secret/%s, which has %s: %w", v.New.Name, v.Name, txn.Reason(err))
		}
	}
	for _, u := range p.Units() {
		if _, isJob := u.Workload.(*batchv1.Job); isJob {
			continue
		}
		stored, err := p.writeVolumes(ctx, api, u)
		if err != nil {
			return nil, fmt.Errorf("service %s: %w", u.Name(), txn.Reason(err))
		}
		changed = append(changed, stored)
	}
	return changed, nil
}

// Units returns the units that get other volumes.
func (p *Plan) Units() (units []*unit.Unit) {
	for _, v := range p.Volumes {
		if len(units) == 0 || units[len(units)-1] != v.Unit {
			units = append(units, v.Unit)
		}
	}
	return units
}

func manifest(secret *corev1.Secret) txn.Manifest {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(secret) // The built-in types always convert.
	return txn.Manifest{Fields: &unstructured.Unstructured{Object: fields}, Typed: secret}
}

// write needs two transactions, because the Secret is immutable. Pods keep their files in between.
func (e *Secret) write(ctx context.Context, api *sdk.Client) error {
	trial := e.New.DeepCopy()
	trial.Name += "-dry-run"
	_, err := new(sdk.Transaction).Add(manifest(trial).Apply()).DryRun(ctx, api)
	if err != nil && cause.OfRejection(err).Code != finding.QuotaExceeded {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), replaceTimeout)
	defer cancel()
	if e.Old != nil {
		err := sdk.Delete[*corev1.Secret](ctx, api, e.Old.Namespace, e.Old.Name, sdk.DeleteOptions{UID: e.Old.UID})
		if txn.Ignore(err, apierrors.IsNotFound) != nil {
			return err
		}
	}
	_, err = new(sdk.Transaction).Add(manifest(e.New).Apply()).Commit(ctx, api)
	if err != nil {
		return errors.Join(err, errors.New("new pods cannot start without the Secret: repeat the command"))
	}
	return nil
}

func (p *Plan) writeVolumes(ctx context.Context, api *sdk.Client, u *unit.Unit) (sdk.Object, error) {
	w := u.Workload
	kind := sdk.MetadataOf(nil, sdk.TypeName(w))
	patch := kind.PatchOp(w.GetNamespace(), w.GetName(), types.StrategicMergePatchType, p.patchOf(u), sdk.FieldManager(patchManager))
	done, err := new(sdk.Transaction).Add(patch).Commit(ctx, api)
	if err != nil {
		return nil, err
	}
	fields, err := txn.StoredFields(done, 0)
	if err != nil {
		return nil, err
	}
	stored, err := txn.NewManifest(fields)
	if err != nil {
		return nil, err
	}
	return stored.Typed, handOver(ctx, api, stored.Typed)
}

// NextJob returns a Job with its new volumes, for its next run. It returns any other workload as it is.
func (p *Plan) NextJob(w sdk.Object) (sdk.Object, error) {
	job, isJob := w.(*batchv1.Job)
	i := slices.IndexFunc(p.Volumes, func(v *Volume) bool { return watched.KeyOf(v.Unit.Workload) == watched.KeyOf(w) })
	if !isJob || i < 0 {
		return w, nil
	}
	patched, err := strategicpatch.StrategicMergePatch([]byte(txn.JSON(job)), p.patchOf(p.Volumes[i].Unit), job)
	if err != nil {
		return nil, err
	}
	next := &batchv1.Job{}
	return next, json.Unmarshal(patched, next)
}

// handOver gives the patched fields to `up`, which otherwise could not remove them.
func handOver(ctx context.Context, api *sdk.Client, w sdk.Object) error {
	kind := sdk.MetadataOf(api, sdk.TypeName(w))
	for {
		live, err := kind.Get(ctx, w.GetNamespace(), w.GetName())
		if err != nil {
			return err
		}
		patch, err := csaupgrade.UpgradeManagedFieldsPatch(live, sets.New(patchManager), translate.Manager)
		if err != nil || patch == nil {
			return err
		}
		_, err = api.Transact(ctx, kind.PatchOp(w.GetNamespace(), w.GetName(), types.JSONPatchType, patch))
		if !apierrors.IsConflict(err) {
			return err
		}
	}
}

type fields = map[string]any

// patchOf returns the strategic merge patch for a unit's volumes.
func (p *Plan) patchOf(u *unit.Unit) []byte {
	var volumes []fields
	mounts := map[string][]fields{}
	for _, v := range p.Volumes {
		if v.Unit == u {
			volume, subPath := v.patch()
			volumes = append(volumes, volume)
			mounts[v.Container] = append(mounts[v.Container], fields{"mountPath": v.Target, "subPath": subPath})
		}
	}
	spec := fields{"volumes": volumes}
	live := workload.Template(u.Workload).Spec
	for key, containers := range map[string][]corev1.Container{"initContainers": live.InitContainers, "containers": live.Containers} {
		var patched []fields
		for _, c := range containers {
			if mounts[c.Name] != nil {
				patched = append(patched, fields{"name": c.Name, "volumeMounts": mounts[c.Name]})
				spec[key] = patched
			}
		}
	}
	patch := fields{"spec": fields{"template": fields{"spec": spec}}}
	if workload.IsScheduled(u.Workload) {
		patch = fields{"spec": fields{"jobTemplate": patch}}
	}
	return []byte(txn.JSON(patch))
}

// patch returns a nil subPath to remove the field.
func (v *Volume) patch() (volume fields, subPath any) {
	volume = fields{"name": v.volume.Name}
	if v.New == nil {
		volume["$retainKeys"] = []string{"image", "name"}
		volume["image"] = corev1.ImageVolumeSource{Reference: v.Image, PullPolicy: corev1.PullIfNotPresent}
		return volume, filesimage.Content
	}
	index, _ := dockercompat.IndexOf(v.New) // This package has written the index.
	volume["$retainKeys"] = []string{"name", "secret"}
	volume["secret"] = corev1.SecretVolumeSource{SecretName: v.New.Name, Items: index.Items}
	if sub := translate.SubPathIn(v.container, v.Target); sub != "" {
		return volume, sub
	}
	return volume, nil
}
