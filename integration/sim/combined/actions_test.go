package combined_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/sdk"
)

// action is something that a user does to a workload.
type action struct {
	name string
	// arguments are what the generator chooses from.
	arguments string
	// needs lists features, of which the script must have one.
	needs []string
	do    func(w *world, argument string) error
}

func actions() []action {
	request := func(a rollout.Action) action {
		return action{string(a), "", strategies, func(w *world, _ string) error { return w.request(a) }}
	}
	return []action{
		{"apply", "good good good good unready crash late errors stable former", nil, (*world).apply},
		{"configure", "good good unready crash errors", []string{"restart-on-change"}, (*world).configure},
		{"release", "good crash errors errors", []string{"restart-on-change"}, func(w *world, config string) error {
			return errors.Join(w.configure(config), w.apply("good"))
		}},
		{"complete", "", strategies, (*world).complete},
		{"scale", "0 1 2 4 5", []string{"deployment", "statefulset"}, (*world).scale},
		{"load", "0 1 3 5", []string{"autoscaler", "sleep"}, func(w *world, n string) error { w.load = number(n); return nil }},
		{"quota", "2 3 4 6", []string{"quota"}, (*world).quota},
		{"pause", "on on off", []string{"deployment"}, (*world).pause},
		request(rollout.Promote), request(rollout.PromoteFull), request(rollout.Abort), request(rollout.Retry),
		{"checks", "off on", strategies, (*world).checks},
		{"restarts", "off on", nil, (*world).restarts},
		{"rollout-undo", "", nil, (*world).rolloutUndo},
		{"undo", "workload workload config", nil, (*world).undo},
		{"delete", "recreate undo", nil, (*world).deleteAndRestore},
		{"delete-pod", "0 1 2", nil, (*world).deletePod},
		{"standby", "true false optional optional", []string{"volume"}, (*world).standby},
	}
}

func actionNamed(name string) action {
	for _, a := range actions() {
		if a.name == name {
			return a
		}
	}
	panic("unknown action " + name)
}

var errInapplicable = errors.New("not applicable")

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return n
}

type fields = map[string]any

func (w *world) create(objects ...sdk.Object) {
	for _, o := range objects {
		o.SetNamespace(w.namespace)
		if _, err := new(sdk.Transaction).Create(o).Commit(w.ctx, w.client); err != nil {
			w.violate("create", "%T: %v", o, err)
		}
	}
}

func patch[T sdk.Object](w *world, name string, change fields) error {
	_, err := sdk.MergePatch[T](w.ctx, w.client, w.namespace, name, "", change)
	return err
}

func (w *world) patch(change fields) error {
	switch {
	case w.has("statefulset"):
		return patch[*appsv1.StatefulSet](w, name, change)
	case w.has("daemonset"):
		return patch[*appsv1.DaemonSet](w, name, change)
	}
	return patch[*appsv1.Deployment](w, name, change)
}

func (w *world) deleteWorkload() error {
	remove := sdk.Delete[*appsv1.Deployment]
	switch {
	case w.has("statefulset"):
		remove = sdk.Delete[*appsv1.StatefulSet]
	case w.has("daemonset"):
		remove = sdk.Delete[*appsv1.DaemonSet]
	}
	return remove(w.ctx, w.client, w.namespace, name, sdk.DeleteOptions{})
}

// annotate adds or removes annotations of the workload.
func (w *world) annotate(annotations map[string]string, add bool) error {
	change := fields{}
	for key, value := range annotations {
		change[key] = when[any](add, value, nil)
	}
	return w.patch(fields{"metadata": fields{"annotations": change}})
}

func (w *world) apply(behaviour string) error {
	version, known := map[string]release{"stable": w.stable, "former": w.former}[behaviour]
	if !known {
		version = w.release(behaviour)
	}
	if version == "" || version == w.now.version {
		return errInapplicable
	}
	err := w.patch(fields{"spec": fields{"template": w.template(version)}})
	w.replaced = when(err == nil, w.now.version, "")
	return err
}

// complete promotes a good version through all of its steps, and waits for the result.
func (w *world) complete(string) error {
	if !w.now.version.good() {
		return errInapplicable
	}
	err := w.request(rollout.PromoteFull)
	w.until(40*time.Second, func() bool { return !w.now.inProgress() })
	return err
}

func (w *world) configure(behaviour string) error {
	return patch[*corev1.ConfigMap](w, name, fields{"data": fields{"config": w.release(behaviour)}})
}

func (w *world) scale(n string) error { return w.patch(fields{"spec": fields{"replicas": number(n)}}) }

func (w *world) quota(pods string) error {
	return patch[*corev1.ResourceQuota](w, name, fields{"spec": fields{"hard": fields{"pods": pods}}})
}

func (w *world) pause(state string) error {
	return w.patch(fields{"spec": fields{"paused": state == "on"}})
}

func (w *world) checks(state string) error { return w.annotate(w.rolloutAnnotations(), state == "on") }

func (w *world) restarts(state string) error {
	return w.annotate(map[string]string{restartAnnotation: "true"}, state == "on")
}

// request is "muster rollout promote", "abort" or "retry", which waits until the controller has acted.
func (w *world) request(a rollout.Action) error {
	v := w.now
	applies := v.inProgress() && (v.state.Phase != rollout.Promoting || v.state.Weight() == 100)
	switch a {
	case rollout.Abort:
		applies = v.inProgress() || v.state.Phase == rollout.Halted
	case rollout.Retry:
		applies = v.failed()
	}
	if !applies || (v.paused && a != rollout.Abort) || v.state.Stable == "" || v.state.Stable == v.revision {
		return errInapplicable
	}
	request := rollout.Request{Action: a, Position: v.state.Position(v.revision)}
	if err := w.annotate(map[string]string{rollout.RequestAnnotation: request.String()}, true); err != nil {
		return err
	}
	w.requested[a] = true
	w.await("command", time.Minute, func() bool {
		return w.now.state.Phase != v.state.Phase || w.now.state.Position(v.revision) != request.Position
	})
	return nil
}

// rolloutUndo is "kubectl rollout undo", which also restores the annotations of a ReplicaSet.
func (w *world) rolloutUndo(string) error {
	const revisionKey = "deployment.kubernetes.io/revision"
	numberOf := func(o metav1.Object) int {
		if revision, ok := o.(*appsv1.ControllerRevision); ok {
			return int(revision.Revision)
		}
		return number(o.GetAnnotations()[revisionKey])
	}
	revisions := slices.SortedFunc(slices.Values(w.now.revisions), func(a, b metav1.Object) int { return numberOf(b) - numberOf(a) })
	if len(revisions) < 2 || w.now.paused || w.now.workload == nil {
		return errInapplicable
	}
	if revision, ok := revisions[1].(*appsv1.ControllerRevision); ok {
		var stored appsv1.DaemonSet
		if err := json.Unmarshal(revision.Data.Raw, &stored); err != nil {
			return err
		}
		return w.patch(fields{"spec": fields{"template": w.template(versionOf(stored.Spec.Template.Spec))}})
	}
	previous, annotations := revisions[1].(*appsv1.ReplicaSet), fields{}
	for key := range w.now.workload.GetAnnotations() {
		annotations[key] = nil
	}
	for key, value := range previous.Annotations {
		annotations[key] = value
	}
	maps.DeleteFunc(annotations, func(key string, _ any) bool { return strings.HasPrefix(key, "deployment.kubernetes.io/") })
	template := w.template(versionOf(previous.Spec.Template.Spec))
	return w.patch(fields{"metadata": fields{"annotations": annotations}, "spec": fields{"template": template}})
}

// undo is "muster undo" of an object's latest change, unless that would delete the object.
func (w *world) undo(object string) error {
	if object == "config" {
		return w.revert(object)
	}
	replaced := w.replaced
	err := w.revert(object)
	w.replaced = ""
	if replaced != "" && !w.until(2*time.Second, func() bool { return w.now.version == replaced }) {
		w.violate("undo", "the last change replaced %s, but the spec has %s (%v)", replaced, w.now.version, err)
	}
	return err
}

// revert plans again after a conflict, as `muster undo` does.
func (w *world) revert(object string) (err error) {
	for range 8 {
		if err = w.revertOnce(object); status.Code(err) != codes.Aborted {
			break
		}
	}
	return err
}

func (w *world) revertOnce(object string) error {
	resource := when(object == "config", "configmaps", w.features[0]+"s.apps")
	request := &undov1.PlanRequest{Namespace: w.namespace, Object: &undov1.Selector{Resource: resource, Name: name}}
	plan, err := undov1.NewUndoServiceClient(w.client.Conn()).Plan(w.ctx, request)
	if err != nil || len(plan.GetSteps()) == 0 || plan.GetSteps()[0].GetAction() == undov1.Action_ACTION_DELETE {
		return cmp.Or(err, errInapplicable)
	}
	_, err = apiv1.NewObjectServiceClient(w.client.Conn()).Transact(w.ctx, &apiv1.TransactRequest{Operations: plan.GetOperations()})
	return err
}

// deleteAndRestore deletes the workload, and then recreates it under the same name or undoes the deletion.
func (w *world) deleteAndRestore(how string) error {
	deleted, stable := w.now, w.stable
	if err := w.deleteWorkload(); err != nil {
		return err
	}
	w.wait(tick)
	if how == "recreate" || w.revert("workload") != nil {
		w.create(w.workload(w.release("good")))
		return nil
	}
	w.wait(tick)
	unproven := (deleted.inProgress() && deleted.state.Phase != rollout.Promoting) || deleted.failed()
	// A StatefulSet keeps the new version if only that version has used the volumes.
	if unproven && !w.has("volume") && stable != "" && w.now.replicas > 0 && w.now.version != stable {
		w.violate("undo", "the undo starts %s, but the stable version was %s", w.now.version, stable)
	}
	return nil
}

func (w *world) deletePod(index string) error {
	if len(w.now.pods) == 0 {
		return errInapplicable
	}
	return w.remove(w.now.pods[number(index)%len(w.now.pods)])
}

func (w *world) remove(p podView) error {
	w.disturbed[p.uid] = true
	return sdk.Delete[*corev1.Pod](w.ctx, w.client, w.namespace, p.name, sdk.DeleteOptions{UID: p.uid})
}
