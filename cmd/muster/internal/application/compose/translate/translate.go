package translate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// translator has the state of one translation. Names and kinds depend on all services, also the disabled ones, so that
// enabling a profile changes no other service.
type translator struct {
	project *project.Project
	options Options
	plan    *Plan
	errors  []string

	// all has every service, and active the services to run. Both are sorted.
	all, active []*service
	byName      map[string]*service
	// volumeNames has the PVCs of the top-level volumes, by Docker's name, and plainVolumes their plain names.
	volumeNames, plainVolumes map[string]string
	claims                    map[string]*claim
	secrets                   []*corev1.Secret
	// written has the local paths that some service mounts with write access, sorted.
	written []string
	// published has the ports of the nodes that are in use.
	published []publishedPort
	// names is nil until indexNames is called.
	names *nameIndex
}

type service struct {
	types.ServiceConfig
	// object is the name of the container, and the plain name of the Service and the workload.
	object string
	at     project.Path
	// pod is nil unless the service is active.
	pod *pod
	// routed are the ports to which the ingress connects.
	routed []int32
	urls   []string
}

// Translate returns the objects of a project, and does not modify the project. Each line of the error has one setting
// that Muster cannot honour.
func Translate(p *project.Project, options Options) (*Plan, error) {
	t := newTranslator(p, options)
	if options.Mounts.Only != nil {
		return t.translateSources(), nil
	}
	t.substituteOneOff()
	t.checkKeys()
	t.readCaptureMode()
	t.checkImageSources()
	t.listVolumes()
	pods := t.groupPods()
	t.addIngresses()
	t.addAuthServices()
	for _, pod := range pods {
		t.buildPod(pod)
	}
	t.isolateOneOff()
	t.addClaims(pods)
	for _, pod := range pods {
		t.addWorkload(pod)
	}
	t.scheduleJobs()
	t.warnOfTrustedAddresses(options.CIDRs)
	if len(t.errors) > 0 {
		return nil, errors.New(strings.Join(t.errors, "\n"))
	}
	return t.plan, nil
}

func newTranslator(p *project.Project, options Options) *translator {
	options.Namespace = cmp.Or(options.Namespace, Name(p.Name))
	t := &translator{
		project: p,
		options: options,
		plan:    &Plan{Project: p.Name, Namespace: options.Namespace, Warnings: slices.Clone(p.Warnings)},
		byName:  map[string]*service{},
		claims:  map[string]*claim{},
	}
	t.plan.Origins = map[string]Origin{}
	t.plan.WithoutPort = map[string]string{}
	t.listServices()
	return t
}

func (t *translator) listServices() {
	configs := t.project.AllServices()
	names := slices.Sorted(maps.Keys(configs))
	objects := uniqueNames(names)
	for _, name := range names {
		s := &service{ServiceConfig: configs[name], object: objects[name], at: t.project.PathOf(name)}
		t.all = append(t.all, s)
		t.byName[name] = s
		_, enabled := t.project.Services[name]
		if enabled && !slices.Contains(t.options.Skip, name) {
			t.active = append(t.active, s)
		}
	}
	t.checkSkipped()
}

// reject records a setting that Muster cannot honour. The translation continues, to find the other ones.
func (t *translator) reject(at project.Path, format string, args ...any) {
	t.errors = appendNew(t.errors, t.project.Describe(at, fmt.Sprintf(format, args...)))
}

// warn records a setting that has no effect, or another effect than in Docker.
func (t *translator) warn(at project.Path, format string, args ...any) {
	if t.omitsWarning(at) {
		return
	}
	message := fmt.Sprintf(format, args...)
	text := t.project.Describe(at, message)
	t.plan.Warnings = appendNew(t.plan.Warnings, text)
	t.plan.Origins[text] = originOf(at, message)
}

// advice chooses between the remedies for a user of `up`, of a Git source and of the dashboard.
func (t *translator) advice(byHand, git, pasted string) string {
	if t.project.InRepository() {
		return t.project.Wording(git, pasted)
	}
	return byHand
}

// useNode returns the machine that stands for Docker's host. subject is what needs the machine.
func (t *translator) useNode(at project.Path, subject string) string {
	if t.options.Node == "" {
		t.reject(at, "%s is on one machine; choose it with --node", subject)
	}
	t.plan.Pinned = true
	return t.options.Node
}

// meta returns the metadata of an object. owner is nil for an object of the whole project.
func (t *translator) meta(name string, owner *pod) metav1.ObjectMeta {
	labels := map[string]string{LabelManagedBy: Manager, LabelProject: Name(t.project.Name)}
	if owner != nil {
		labels[LabelService] = owner.name
	}
	return metav1.ObjectMeta{
		Name:        name,
		Namespace:   t.options.Namespace,
		Labels:      labels,
		Annotations: map[string]string{},
	}
}

func (t *translator) add(kind schema.GroupVersionKind, object any) {
	t.plan.Objects = append(t.plan.Objects, toUnstructured(kind, object))
}

func toUnstructured(kind schema.GroupVersionKind, object any) *unstructured.Unstructured {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		panic(err) // The built-in types always convert.
	}
	delete(content, "status")
	converted := &unstructured.Unstructured{Object: content}
	converted.SetGroupVersionKind(kind)
	return converted
}

// appendNew appends the items that the list does not have yet.
func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

func sortedKeys[V any, M ~map[string]V](m M) []string { return slices.Sorted(maps.Keys(m)) }
