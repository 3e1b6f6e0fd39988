package admission

import (
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psaapi "k8s.io/pod-security-admission/api"
	psapolicy "k8s.io/pod-security-admission/policy"

	"github.com/musterhq/muster/internal/model/finding"
)

// maxPodsChecked is how many pods are checked when a namespace's level is raised, as in Kubernetes.
const maxPodsChecked = 3000

// securityEvaluator has Kubernetes' own checks of the Pod Security Standards. It is created on first use.
var securityEvaluator = sync.OnceValues(func() (psapolicy.Evaluator, error) {
	return psapolicy.NewEvaluator(psapolicy.DefaultChecks(), nil)
})

// privileged is the policy of a namespace without labels.
var privileged = psaapi.Policy{
	Enforce: psaapi.LevelVersion{Level: psaapi.LevelPrivileged, Version: psaapi.LatestVersion()},
	Audit:   psaapi.LevelVersion{Level: psaapi.LevelPrivileged, Version: psaapi.LatestVersion()},
	Warn:    psaapi.LevelVersion{Level: psaapi.LevelPrivileged, Version: psaapi.LatestVersion()},
}

func evaluateSecurity(level psaapi.LevelVersion, meta *metav1.ObjectMeta, spec *corev1.PodSpec) (psapolicy.AggregateCheckResult, error) {
	evaluator, err := securityEvaluator()
	if err != nil {
		return psapolicy.AggregateCheckResult{}, fmt.Errorf("create PodSecurity evaluator: %w", err)
	}
	results := evaluator.EvaluatePod(level, meta, spec)
	if level.Level != psaapi.LevelPrivileged {
		results = append(results, checkUlimits(meta), checkDevices(meta))
	}
	return psapolicy.AggregateCheckResults(results), nil
}

// policyOf returns the policy of the request's namespace. Invalid labels mean the strictest.
func policyOf(r *Request) (psaapi.Policy, error) {
	labels, err := namespaceLabels(r)
	policy, _ := psaapi.PolicyToEvaluate(labels, privileged)
	return policy, err
}

// namespaceLabels returns the labels of the request's namespace, which become a precondition.
func namespaceLabels(r *Request) (map[string]string, error) {
	found, ok := r.View.Get("namespaces", "", r.Namespace)
	if !ok {
		return nil, nil
	}
	namespace := &corev1.Namespace{}
	if err := namespace.Unmarshal(labelsOnly.Append(nil, found.Value)); err != nil {
		return nil, fmt.Errorf("decode namespace %s: %w", r.Namespace, err)
	}
	return namespace.Labels, nil
}

// checkPodSecurity checks pods against the Pod Security Standard in their namespace's labels.
func checkPodSecurity(r *Request) error {
	switch obj := r.Object.(type) {
	case *corev1.Namespace:
		return checkSecurityLabels(r, obj)
	case *corev1.Pod:
		return checkSecurityOfPod(r, obj)
	}
	return checkSecurityOfTemplate(r, r.Kind.Template(r.Object))
}

func checkSecurityOfPod(r *Request, pod *corev1.Pod) error {
	if old, ok := r.Old.(*corev1.Pod); ok && r.Operation == Update && !securityChanges(&pod.Spec, &old.Spec) {
		return nil
	}
	policy, err := policyOf(r)
	if err != nil || policy.FullyPrivileged() {
		return err
	}
	r.Annotate(psaapi.AuditAnnotationPrefix+psaapi.EnforcedPolicyAnnotationKey, policy.Enforce.String())
	if err := auditSecurity(r, policy.Audit, &pod.ObjectMeta, &pod.Spec); err != nil {
		return err
	}
	result, err := evaluateSecurity(policy.Enforce, &pod.ObjectMeta, &pod.Spec)
	if err != nil {
		return err
	}
	if !result.Allowed {
		err := fmt.Errorf("violates PodSecurity %q: %s", policy.Enforce.String(), result.ForbiddenDetail())
		return r.Forbidden(finding.RejectedBy(finding.PodSecurity, finding.Subject{}, err).Wrap(err))
	}
	return warnOfSecurity(r, policy.Warn, &pod.ObjectMeta, &pod.Spec)
}

// checkSecurityOfTemplate warns about the pods that a workload will create. They are checked again
// when they are created.
func checkSecurityOfTemplate(r *Request, template *corev1.PodTemplateSpec) error {
	if template == nil {
		return nil
	}
	policy, err := policyOf(r)
	if err != nil || policy.FullyPrivileged() {
		return err
	}
	if err := auditSecurity(r, policy.Audit, &template.ObjectMeta, &template.Spec); err != nil {
		return err
	}
	return warnOfSecurity(r, policy.Warn, &template.ObjectMeta, &template.Spec)
}

func warnOfSecurity(r *Request, level psaapi.LevelVersion, meta *metav1.ObjectMeta, spec *corev1.PodSpec) error {
	return reportSecurity(r.Warn, level, meta, spec)
}

func auditSecurity(r *Request, level psaapi.LevelVersion, meta *metav1.ObjectMeta, spec *corev1.PodSpec) error {
	annotate := func(text string) { r.Annotate(psaapi.AuditAnnotationPrefix+psaapi.AuditViolationsAnnotationKey, text) }
	return reportSecurity(annotate, level, meta, spec)
}

// reportSecurity describes the violations of a level that is not enforced.
func reportSecurity(to func(string), level psaapi.LevelVersion, meta *metav1.ObjectMeta, spec *corev1.PodSpec) error {
	if level.Level == psaapi.LevelPrivileged {
		return nil
	}
	result, err := evaluateSecurity(level, meta, spec)
	if err == nil && !result.Allowed {
		to(fmt.Sprintf("would violate PodSecurity %q: %s", level.String(), result.ForbiddenDetail()))
	}
	return err
}

// securityChanges reports whether an update affects the checks: it changes an image or adds an ephemeral
// container.
func securityChanges(spec, old *corev1.PodSpec) bool {
	images := func(list []corev1.Container) []string {
		var out []string
		for i := range list {
			out = append(out, list[i].Image)
		}
		return out
	}
	if !slices.Equal(images(spec.Containers), images(old.Containers)) || !slices.Equal(images(spec.InitContainers), images(old.InitContainers)) {
		return true
	}
	return slices.ContainsFunc(spec.EphemeralContainers, func(c corev1.EphemeralContainer) bool {
		return !slices.ContainsFunc(old.EphemeralContainers, func(had corev1.EphemeralContainer) bool {
			return had.Name == c.Name && had.Image == c.Image
		})
	})
}

// checkSecurityLabels rejects invalid labels. If a stricter level is set, it warns about existing pods that
// violate it.
func checkSecurityLabels(r *Request, namespace *corev1.Namespace) error {
	policy, errs := psaapi.PolicyToEvaluate(namespace.Labels, privileged)
	before := privileged
	if old, ok := r.Old.(*corev1.Namespace); ok {
		was, oldErrs := psaapi.PolicyToEvaluate(old.Labels, privileged)
		before = was
		if len(errs) > 0 && len(oldErrs) > 0 && oldErrs.ToAggregate().Error() == errs.ToAggregate().Error() {
			errs = nil // The update did not introduce these errors.
		}
	}
	if len(errs) > 0 {
		return apierrors.NewInvalid(r.Kind.GVK.GroupKind(), r.named(), errs)
	}
	raised := policy.Enforce.Level != psaapi.LevelPrivileged &&
		(policy.Enforce.Version != before.Enforce.Version || psaapi.CompareLevels(policy.Enforce.Level, before.Enforce.Level) > 0)
	if r.Operation != Update || !raised {
		return nil
	}
	return warnOfPods(r, namespace.Name, policy.Enforce)
}

// violation is a warning about one or more pods of a namespace.
type violation struct {
	first string // name
	pods  int
}

func warnOfPods(r *Request, namespace string, level psaapi.LevelVersion) error {
	pods, err := podsOf(r, namespace)
	if err != nil {
		return err
	}
	checked := pods[:min(len(pods), maxPodsChecked)]
	found := map[string]violation{}
	for _, pod := range checked {
		result, err := evaluateSecurity(level, &pod.ObjectMeta, &pod.Spec)
		if err != nil {
			return err
		}
		if result.Allowed {
			continue
		}
		v := found[result.ForbiddenReason()]
		v.pods++
		if v.first == "" || pod.Name < v.first {
			v.first = pod.Name
		}
		found[result.ForbiddenReason()] = v
	}
	if len(checked) < len(pods) {
		r.Warn(fmt.Sprintf("new PodSecurity enforce level only checked against the first %d of %d existing pods", len(checked), len(pods)))
	}
	if len(found) > 0 {
		r.Warn(fmt.Sprintf("existing pods in namespace %q violate the new PodSecurity enforce level %q", namespace, level.String()))
	}
	for _, text := range violationTexts(found) {
		r.Warn(text)
	}
	return nil
}

func violationTexts(found map[string]violation) []string {
	var texts []string
	for reason, v := range found {
		switch v.pods {
		case 1:
			texts = append(texts, fmt.Sprintf("%s: %s", v.first, reason))
		case 2:
			texts = append(texts, fmt.Sprintf("%s (and 1 other pod): %s", v.first, reason))
		default:
			texts = append(texts, fmt.Sprintf("%s (and %d other pods): %s", v.first, v.pods-1, reason))
		}
	}
	slices.Sort(texts)
	return texts
}

// podsOf returns the pods of a namespace. The first pod of each controller comes before the
// others, since not all may be checked.
func podsOf(r *Request, namespace string) ([]*corev1.Pod, error) {
	var first, more []*corev1.Pod
	seen := map[string]bool{}
	for found := range r.View.List("pods", namespace) {
		pod := &corev1.Pod{}
		if err := pod.Unmarshal(found.Value); err != nil {
			return nil, fmt.Errorf("decode pod in %s: %w", namespace, err)
		}
		if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
			if seen[string(owner.UID)] {
				more = append(more, pod)
				continue
			}
			seen[string(owner.UID)] = true
		}
		first = append(first, pod)
	}
	return append(first, more...), nil
}
