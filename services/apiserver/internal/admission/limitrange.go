package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	resourcehelper "k8s.io/component-helpers/resource"
)

// limitAnnotation records the defaults that a LimitRange has set.
const limitAnnotation = "kubernetes.io/limit-ranger"

// limitRanges returns the LimitRanges of the request's namespace, and makes them preconditions.
func limitRanges(r *Request) ([]*corev1.LimitRange, error) {
	var list []*corev1.LimitRange
	for found := range r.View.List("limitranges", r.Namespace) {
		obj := &corev1.LimitRange{}
		if err := obj.Unmarshal(found.Value); err != nil {
			return nil, fmt.Errorf("decode limit range in %s: %w", r.Namespace, err)
		}
		r.View.Depend(found)
		list = append(list, obj)
	}
	return list, nil
}

// defaultLimits sets the default requests and limits of a new pod's containers.
func defaultLimits(r *Request) error {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok || r.Operation != Create {
		return nil
	}
	ranges, err := limitRanges(r)
	if err != nil {
		return err
	}
	for _, l := range ranges {
		if err := DefaultLimits(l, pod); err != nil {
			return r.Forbidden(err)
		}
	}
	return nil
}

// checkLimits checks the object against all LimitRanges. An update of a pod changes its
// resources only if it is a resize.
func checkLimits(r *Request) error {
	if _, pod := r.Object.(*corev1.Pod); pod && r.Subresource == "" && r.Operation != Create {
		return nil
	}
	if r.Object.GetDeletionTimestamp() != nil && r.Operation == Update {
		return nil
	}
	if keepsSize(r) {
		return nil
	}
	ranges, err := limitRanges(r)
	if err != nil {
		return err
	}
	for _, l := range ranges {
		var err error
		switch obj := r.Object.(type) {
		case *corev1.Pod:
			err = PodWithin(l, obj)
		case *corev1.PersistentVolumeClaim:
			err = ClaimWithin(l, obj)
		}
		if err != nil {
			return r.Forbidden(err)
		}
	}
	return nil
}

// keepsSize reports whether a request updates a PVC without changing its size. Kubernetes checks that update too, so a
// restored PVC that is older than the LimitRange could never be bound.
func keepsSize(r *Request) bool {
	claim, isClaim := r.Object.(*corev1.PersistentVolumeClaim)
	old, existed := r.Old.(*corev1.PersistentVolumeClaim)
	return isClaim && existed && claim.Spec.Resources.Requests.Storage().Equal(*old.Spec.Resources.Requests.Storage())
}

// DefaultLimits sets the default requests and limits of l in the pod's containers that have
// none, and records that in an annotation.
func DefaultLimits(l *corev1.LimitRange, pod *corev1.Pod) error {
	requests, limits := corev1.ResourceList{}, corev1.ResourceList{}
	for _, item := range l.Spec.Limits {
		if item.Type == corev1.LimitTypeContainer {
			maps.Copy(requests, item.DefaultRequest)
			maps.Copy(limits, item.Default)
		}
	}
	if err := checkCombinations(l, pod, len(requests)+len(limits)); err != nil {
		return err
	}
	var notes []string
	for i := range pod.Spec.Containers {
		notes = append(notes, defaultContainer(&pod.Spec.Containers[i], "container", requests, limits)...)
	}
	for i := range pod.Spec.InitContainers {
		notes = append(notes, defaultContainer(&pod.Spec.InitContainers[i], "init container", requests, limits)...)
	}
	if len(notes) > 0 {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, limitAnnotation, "LimitRanger plugin set: "+strings.Join(notes, "; "))
	}
	return nil
}

// maxCombinations bounds the quantities of a LimitRange times the containers of a pod. Each can add a default or an error.
const maxCombinations = 100_000

func checkCombinations(l *corev1.LimitRange, pod *corev1.Pod, quantities int) error {
	containers := len(pod.Spec.Containers) + len(pod.Spec.InitContainers)
	if containers*quantities > maxCombinations {
		return fmt.Errorf("the pod's %d containers times the %d quantities of LimitRange %s exceed the limit of %d", containers, quantities, l.Name, maxCombinations)
	}
	return nil
}

func defaultContainer(c *corev1.Container, kind string, requests, limits corev1.ResourceList) []string {
	var notes []string
	note := func(what string, set []string) {
		if len(set) > 0 {
			notes = append(notes, fmt.Sprintf("%s %s for %s %s", strings.Join(set, ", "), what, kind, c.Name))
		}
	}
	note("request", fillIn(&c.Resources.Requests, requests))
	note("limit", fillIn(&c.Resources.Limits, limits))
	return notes
}

// fillIn adds the missing defaults to list, and returns their sorted names.
func fillIn(list *corev1.ResourceList, defaults corev1.ResourceList) []string {
	var set []string
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		if _, ok := (*list)[name]; ok {
			continue
		}
		if *list == nil {
			*list = corev1.ResourceList{}
		}
		(*list)[name] = defaults[name].DeepCopy()
		set = append(set, string(name))
	}
	return set
}

// PodWithin checks a pod against the limits of l for containers and pods.
func PodWithin(l *corev1.LimitRange, pod *corev1.Pod) error {
	var errs []error
	for i := range l.Spec.Limits {
		item := &l.Spec.Limits[i]
		switch item.Type {
		case corev1.LimitTypeContainer:
			if err := checkCombinations(l, pod, len(item.Min)+len(item.Max)+len(item.MaxLimitRequestRatio)); err != nil {
				return err
			}
			for _, list := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
				for j := range list {
					errs = append(errs, within(item, list[j].Resources.Requests, list[j].Resources.Limits)...)
				}
			}
		case corev1.LimitTypePod:
			// The runtime's overhead is outside the pod's control.
			own := resourcehelper.PodResourcesOptions{ExcludeOverhead: true}
			errs = append(errs, within(item, resourcehelper.PodRequests(pod, own), resourcehelper.PodLimits(pod, own))...)
		}
	}
	return utilerrors.NewAggregate(errs[:min(len(errs), maxViolations)])
}

// ClaimWithin checks the requested storage of a PVC against the limits of l.
func ClaimWithin(l *corev1.LimitRange, claim *corev1.PersistentVolumeClaim) error {
	var errs []error
	add := func(err error) {
		if err != nil {
			errs = append(errs, err)
		}
	}
	for i := range l.Spec.Limits {
		item := &l.Spec.Limits[i]
		if item.Type != corev1.LimitTypePersistentVolumeClaim {
			continue
		}
		requests := claim.Spec.Resources.Requests
		for _, name := range slices.Sorted(maps.Keys(item.Min)) {
			add(minimum(item.Type, name, item.Min[name], requests, nil))
		}
		for _, name := range slices.Sorted(maps.Keys(item.Max)) {
			add(maximumRequest(item.Type, name, item.Max[name], requests))
		}
	}
	return utilerrors.NewAggregate(errs[:min(len(errs), maxViolations)])
}

func within(item *corev1.LimitRangeItem, requests, limits corev1.ResourceList) []error {
	var errs []error
	for _, rule := range []struct {
		list  corev1.ResourceList
		check func(corev1.LimitType, corev1.ResourceName, resource.Quantity, corev1.ResourceList, corev1.ResourceList) error
	}{{item.Min, minimum}, {item.Max, maximum}, {item.MaxLimitRequestRatio, ratio}} {
		for _, name := range slices.Sorted(maps.Keys(rule.list)) {
			if err := rule.check(item.Type, name, rule.list[name], requests, limits); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errs
}

func minimum(of corev1.LimitType, name corev1.ResourceName, least resource.Quantity, requests, limits corev1.ResourceList) error {
	request, asked := requests[name]
	limit, limited := limits[name]
	switch {
	case !asked:
		return fmt.Errorf("minimum %s usage per %s is %s.  No request is specified", name, of, least.String())
	case request.Cmp(least) < 0:
		return fmt.Errorf("minimum %s usage per %s is %s, but request is %s", name, of, least.String(), request.String())
	case limited && limit.Cmp(least) < 0:
		return fmt.Errorf("minimum %s usage per %s is %s, but limit is %s", name, of, least.String(), limit.String())
	}
	return nil
}

func maximum(of corev1.LimitType, name corev1.ResourceName, most resource.Quantity, requests, limits corev1.ResourceList) error {
	request, asked := requests[name]
	limit, limited := limits[name]
	switch {
	case !limited:
		return fmt.Errorf("maximum %s usage per %s is %s.  No limit is specified", name, of, most.String())
	case limit.Cmp(most) > 0:
		return fmt.Errorf("maximum %s usage per %s is %s, but limit is %s", name, of, most.String(), limit.String())
	case asked && request.Cmp(most) > 0:
		return fmt.Errorf("maximum %s usage per %s is %s, but request is %s", name, of, most.String(), request.String())
	}
	return nil
}

func maximumRequest(of corev1.LimitType, name corev1.ResourceName, most resource.Quantity, requests corev1.ResourceList) error {
	request, asked := requests[name]
	switch {
	case !asked:
		return fmt.Errorf("maximum %s usage per %s is %s.  No request is specified", name, of, most.String())
	case request.Cmp(most) > 0:
		return fmt.Errorf("maximum %s usage per %s is %s, but request is %s", name, of, most.String(), request.String())
	}
	return nil
}

func ratio(of corev1.LimitType, name corev1.ResourceName, most resource.Quantity, requests, limits corev1.ResourceList) error {
	request, asked := requests[name]
	limit, limited := limits[name]
	switch {
	case !asked || request.IsZero():
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but no request is specified or request is 0", name, of, most.String())
	case !limited || limit.IsZero():
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but no limit is specified or limit is 0", name, of, most.String())
	}
	if observed := limit.AsApproximateFloat64() / request.AsApproximateFloat64(); observed > most.AsApproximateFloat64() {
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but provided ratio is %f", name, of, most.String(), observed)
	}
	return nil
}

// maxViolations bounds the violations reported for one object, because apimachinery joins them in quadratic time.
const maxViolations = 100
