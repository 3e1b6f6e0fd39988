package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded/promquery"
	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxAnnotationErrors limits the size of a rejection.
const maxAnnotationErrors = 20

// checkAnnotations rejects mistakes in the annotations that configure rollouts, restarts and sleep. It tolerates the
// mistakes that the stored object already has, because an older version may have accepted them.
func checkAnnotations(r *Request) error {
	if isGenerated(r.Object) {
		return nil
	}
	if r.Subresource == "" && r.Warn != nil {
		warnOfCombinations(r)
		warnOfFinishedWork(r)
	}
	errs := annotationErrors(r.Kind, r.Object)
	if len(errs) > 0 && r.Old != nil {
		known := sets.New[string]()
		for _, err := range annotationErrors(r.Kind, r.Old) {
			known.Insert(err.Error())
		}
		errs = slices.DeleteFunc(errs, func(err *field.Error) bool { return known.Has(err.Error()) })
	}
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(r.Kind.GVK.GroupKind(), r.named(), errs[:min(len(errs), maxAnnotationErrors)])
}

const onlyPodWarning = "with 1 replica and maxSurge 0, a canary replaces the only pod and gets all requests: " +
	"raise maxSurge to run both revisions"

// warnOfCombinations warns of features that weaken a checked rollout.
func warnOfCombinations(r *Request) {
	if d, ok := r.Object.(*appsv1.Deployment); ok && replacesOnlyPod(d) {
		r.Warn(onlyPodWarning)
	}
	policy, _ := rollout.Parse(r.Kind.GVK.Kind, r.Object.GetAnnotations())
	if policy == nil || r.Kind.Template == nil {
		return
	}
	template := r.Kind.Template(r.Object)
	if template == nil {
		return
	}
	observed := policy.SwitchBack
	for _, step := range policy.Steps {
		observed += step.Duration
	}
	if idle, _ := podsleep.Parse(template.Annotations, &template.Spec, nil); idle > 0 && idle < observed {
		r.Warn(fmt.Sprintf("new pods without requests fall asleep after %v, and the rollout's checks miss a later crash: "+
			"set %s to %v or more, or send requests during a rollout", idle, podsleep.Annotation, observed))
	}
}

// replacesOnlyPod is no reason for a rejection, because an autoscaler may own the number of replicas.
func replacesOnlyPod(d *appsv1.Deployment) bool {
	canary := d.Annotations[rollout.StrategyAnnotation] == string(rollout.Canary)
	return canary && rollout.ForbidsSurge(d.Spec.Strategy) && (d.Spec.Replicas == nil || *d.Spec.Replicas == 1)
}

// isGenerated reports whether a controller creates the object from a stored template. Rejecting the object would stop
// a workload whose mistake is tolerated.
func isGenerated(obj registry.Object) bool {
	switch obj.(type) {
	case *corev1.Pod, *appsv1.ReplicaSet, *batchv1.Job:
		return metav1.GetControllerOfNoCopy(obj) != nil
	}
	return false
}

func templatePath(obj registry.Object) *field.Path {
	switch obj.(type) {
	case *corev1.PodTemplate:
		return field.NewPath("template")
	case *batchv1.CronJob:
		return field.NewPath("spec", "jobTemplate", "spec", "template")
	}
	return field.NewPath("spec", "template")
}

func annotationErrors(k *registry.Kind, obj registry.Object) (errs field.ErrorList) {
	switch obj := obj.(type) {
	case *corev1.Pod:
		_, errs = podsleep.Parse(obj.Annotations, &obj.Spec, field.NewPath("metadata", "annotations"))
		return errs
	case *appsv1.Deployment, *appsv1.DaemonSet, *appsv1.StatefulSet:
		errs = append(rolloutErrors(k.GVK.Kind, obj), configrestart.Validate(obj.GetAnnotations())...)
	case *appsv1.ReplicaSet: // It has a copy of its Deployment's annotations, even as an orphan.
	default:
		for _, key := range workloadKeys(obj.GetAnnotations()) {
			errs = append(errs, field.Forbidden(rollout.Path(key), "applies only to Deployments, DaemonSets and StatefulSets"))
		}
	}
	template := k.Template(obj)
	if template == nil || len(template.Annotations) == 0 {
		return errs
	}
	path := templatePath(obj).Child("metadata", "annotations")
	for _, key := range workloadKeys(template.Annotations) {
		errs = append(errs, field.Forbidden(path.Key(key), "belongs in metadata.annotations of a Deployment, DaemonSet or StatefulSet, not in the pod template"))
	}
	_, sleepErrs := podsleep.Parse(template.Annotations, &template.Spec, path)
	return append(errs, sleepErrs...)
}

// workloadKeys returns the annotations that take effect only on a Deployment, DaemonSet or StatefulSet.
func workloadKeys(annotations map[string]string) []string {
	if _, ok := annotations[configrestart.Annotation]; ok {
		return append(rolloutKeys(annotations), configrestart.Annotation)
	}
	return rolloutKeys(annotations)
}

// rolloutKeys returns the sorted annotations that are, or look like, those of rollouts.
func rolloutKeys(annotations map[string]string) (keys []string) {
	for key := range annotations {
		if strings.HasPrefix(key, rollout.StrategyAnnotation) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func rolloutErrors(kind string, workload registry.Object) field.ErrorList {
	annotations := workload.GetAnnotations()
	policy, errs := rollout.Parse(kind, annotations)
	_, enabled := annotations[rollout.StrategyAnnotation]
	for _, key := range rolloutKeys(annotations) {
		switch options := rollout.Options(); {
		case key == rollout.StrategyAnnotation || key == rollout.RequestAnnotation:
		case key == rollout.StateAnnotation: // kubectl rollout undo copies it from a ReplicaSet.
		case !slices.Contains(options, key):
			errs = append(errs, field.Forbidden(rollout.Path(key), "unknown annotation; "+suggest(key, append(options, rollout.StrategyAnnotation))))
		case !enabled:
			errs = append(errs, field.Forbidden(rollout.Path(key), fmt.Sprintf("requires the annotation %s, such as %q", rollout.StrategyAnnotation, rollout.Rolling)))
		}
	}
	if policy == nil {
		return errs
	}
	if d, ok := workload.(*appsv1.Deployment); ok {
		if conflict := policy.Strategy.Conflict(d.Spec.Strategy); conflict != "" {
			errs = append(errs, field.Invalid(rollout.Path(rollout.StrategyAnnotation), string(policy.Strategy), conflict))
		}
	}
	if problem := queryProblem(policy.Checks.Query); problem != "" {
		errs = append(errs, field.Invalid(rollout.Path(rollout.QueryAnnotation), policy.Checks.Query,
			`must be a PromQL query that returns a series on failure, such as "rate(errors_total[1m]) > 1": `+problem))
	}
	return errs
}

func queryProblem(query string) string {
	if query == "" {
		return ""
	}
	expr, err := promquery.Parse(query, promquery.MaxInstructions)
	if err != nil {
		return err.Error()
	}
	if expr.Type() != parser.ValueTypeVector {
		return "it returns a " + parser.DocumentedType(expr.Type()) + ", not an instant vector"
	}
	return ""
}

// suggest names the known annotation that is closest to key, or all of them if none is close.
func suggest(key string, known []string) string {
	if best := metakey.Closest(key, known); best != "" {
		return "did you mean " + best + "?"
	}
	return "the known annotations are " + strings.Join(slices.Sorted(slices.Values(known)), ", ")
}
