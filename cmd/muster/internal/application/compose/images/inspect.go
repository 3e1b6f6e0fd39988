package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// An inspection is a pod that has a node pull and read the images of a unit, and that starts no container. Only a node
// knows its mirrors, its credentials and the images that were loaded on it.
type inspection struct {
	unit *unit.Unit
	// images has one container for each image.
	images []corev1.Container
	// node is the node of the inspection's pod, once the pod has a status.
	node string
	// volumes has the VOLUMEs by image, once all images have been read.
	volumes map[string][]string
	// ports has the lowest exposed TCP port of each image that was read.
	ports map[string]int32
	// imageID is the repository and digest of the first image, once all images have been read.
	imageID string
	// readErr is why the images were not read, although they may be usable.
	readErr error
}

var (
	errRejected      = errors.New("the pod that reads the image was rejected")
	errUnschedulable = errors.New("no node can run a pod that reads the image")
)

// slowPull is when an inspection reports its progress.
const slowPull = 2 * time.Second

func newInspection(u *unit.Unit) *inspection {
	i := &inspection{unit: u, ports: map[string]int32{}}
	spec := &workload.Template(u.Workload).Spec
	add := func(image string, policy corev1.PullPolicy) {
		if !slices.ContainsFunc(i.images, func(c corev1.Container) bool { return c.Image == image }) {
			name := "image-" + strconv.Itoa(len(i.images))
			i.images = append(i.images, corev1.Container{Name: name, Image: image, ImagePullPolicy: policy})
		}
	}
	for _, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		add(c.Image, c.ImagePullPolicy)
	}
	for _, v := range spec.Volumes {
		if v.Image != nil {
			add(v.Image.Reference, v.Image.PullPolicy)
		}
	}
	return i
}

// IsInspection reports whether an object is a pod that reads images.
func IsInspection(o sdk.Object) bool {
	pod, ok := o.(*corev1.Pod)
	return ok && len(pod.Spec.Containers) > 0 && imagevolume.Inspects(&pod.Spec.Containers[0])
}

// inspect returns an error only if an image cannot be pulled. It prefers the node that has the unit's data.
func (p *Provider) inspect(ctx context.Context, i *inspection) error {
	host := p.hostOf(ctx, i.unit)
	err := p.inspectOn(ctx, i, host)
	if err == nil && host != "" && errors.Is(i.readErr, errUnschedulable) {
		err = p.inspectOn(ctx, i, "")
	}
	return err
}

// FindNode returns the node on which the scheduler would place a unit's pod.
func (p *Provider) FindNode(ctx context.Context, u *unit.Unit) (string, error) {
	i := newInspection(u)
	err := p.inspectOn(ctx, i, "")
	if i.node != "" {
		return i.node, nil
	}
	return "", cmp.Or(err, i.readErr, errors.New("the pod that reads the image has no node"))
}

// hostOf returns the hostname label of the node that runs a unit or has its volumes, or "".
func (p *Provider) hostOf(ctx context.Context, u *unit.Unit) string {
	for _, pod := range p.LivePods(u) {
		if pod.Spec.NodeName != "" {
			return access.HostLabel(pod.Spec.NodeName)
		}
	}
	for _, v := range p.Volumes() {
		if u.HasAny(v.Services) {
			if node := p.NodeOfData(ctx, v); node != "" {
				return access.HostLabel(node)
			}
		}
	}
	return ""
}

func (p *Provider) inspectOn(ctx context.Context, i *inspection, host string) error {
	// A quota may demand requests and limits, and have little left. A LimitRange may demand more.
	small := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("10m"),
		corev1.ResourceMemory: resource.MustParse("16Mi"),
	}
	own := workload.Template(i.unit.Workload).Spec.Containers[0].Resources
	pod, err := sdk.Create(ctx, p.API, p.inspectionPod(i, host, corev1.ResourceRequirements{Limits: small}))
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		pod, err = sdk.Create(ctx, p.API, p.inspectionPod(i, host, own))
	}
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		i.readErr = fmt.Errorf("%w: %s", errRejected, sdk.Reason(err))
		return nil
	}
	if err != nil {
		return err
	}
	defer p.DeleteTemporaryPod(ctx, pod)
	return p.awaitInspection(ctx, i, pod)
}

// inspectionPod returns a pod with the unit's placement that every Pod Security level allows. It gets the unit's pull
// secrets from their common ServiceAccount. No Service selects it.
func (p *Provider) inspectionPod(i *inspection, host string, resources corev1.ResourceRequirements) *corev1.Pod {
	planned := &workload.Template(i.unit.Workload).Spec
	pod := &corev1.Pod{
		Namespace:    p.Namespace,
		GenerateName: i.unit.Workload.GetName() + "-pull-",
		Labels:       p.Labels(),
		Spec: corev1.PodSpec{
			RestartPolicy:                corev1.RestartPolicyNever,
			EnableServiceLinks:           new(false),
			AutomountServiceAccountToken: new(false),
			NodeSelector:                 planned.NodeSelector,
			Tolerations:                  slices.Clone(planned.Tolerations),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   new(true),
				RunAsUser:      new(int64(65534)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		},
	}
	if planned.Affinity != nil {
		pod.Spec.Affinity = &corev1.Affinity{NodeAffinity: planned.Affinity.NodeAffinity}
	}
	if host != "" {
		pod.Spec.NodeSelector = labels.Merge(labels.Set{corev1.LabelHostname: host}, planned.NodeSelector)
		cordon := corev1.Toleration{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, cordon)
	}
	for _, c := range i.images {
		c.Command = []string{imagevolume.InspectCommand}
		c.Resources = resources
		c.SecurityContext = &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		}
		pod.Spec.Containers = append(pod.Spec.Containers, c)
	}
	return pod
}

// awaitInspection waits for as long as a node pulls.
func (p *Provider) awaitInspection(ctx context.Context, i *inspection, created *corev1.Pod) error {
	start := time.Now()
	lastRead := start
	place := p.queue.Join()
	return p.View.On(watched.KeyOf(created)).Until(ctx, func(s watched.Snapshot) (done bool, err error) {
		pod, _ := s.Get(watched.KeyOf(created)).(*corev1.Pod)
		isQueued := pod == nil || !hasStatus(pod)
		advanced := place.Observe(isQueued, time.Now())
		if isQueued {
			i.readErr = errors.New("no node has started the pod that reads the image")
			return min(time.Since(start), time.Since(advanced)) >= verdict.ProgressTimeout, nil
		}
		if done, err := i.evaluate(pod); done {
			return true, err
		}
		if time.Since(start) >= slowPull {
			p.Report.Progress(i.unit.Name(), "pulling")
		}
		if time.Since(lastRead) < verdict.EventTimeout {
			return false, nil
		}
		event := verdict.LatestWarning(ctx, p.View, pod)
		i.readErr = errors.New(event)
		lastRead = time.Now()
		return event != "" && !isPulling(pod), nil
	})
}

// hasStatus reports whether a node has reported a pod's containers, or the pod has failed without a node.
func hasStatus(pod *corev1.Pod) bool {
	return len(pod.Status.ContainerStatuses) > 0 || podstate.FailureOf(pod).Cause != ""
}

// isPulling reports whether the node has set up the pod's sandbox, which precedes the pulls.
func isPulling(pod *corev1.Pod) bool { return pod.Status.PodIP != "" }

// evaluate sets the result, and reports whether the pod has one.
func (i *inspection) evaluate(pod *corev1.Pod) (done bool, err error) {
	i.readErr = nil
	i.node = pod.Spec.NodeName
	if f := podstate.FailureOf(pod); f.Cause != "" && f.Container == nil {
		i.readErr = fmt.Errorf("%w: %s", errUnschedulable, cmp.Or(f.Message, f.Reason))
		return true, nil
	}
	volumes := map[string][]string{}
	waiting := false
	for _, c := range i.images {
		status := workload.Status(pod, c.Name)
		f := podstate.ContainerFailure(status)
		switch {
		case f.Cause == podstate.ImagePull:
			return true, &verdict.ServiceError{Service: i.userOf(c.Image), Fault: verdict.OfFailure(pod, f, false).Fault}
		case f.Reason == imagevolume.ReasonInspected:
			volumes[c.Image] = imagevolume.Temporary(status)
			i.ports[c.Image] = imagevolume.Port(status)
		case f.Cause != "" || status.State.Running != nil || status.State.Terminated != nil:
			i.readErr = fmt.Errorf("node %s has pulled the image, but cannot report its VOLUME paths: upgrade the node", pod.Spec.NodeName)
		default:
			waiting = true
		}
	}
	if !waiting && i.readErr == nil {
		i.volumes = volumes
		i.imageID = workload.Status(pod, i.images[0].Name).ImageID
	}
	return !waiting, nil
}

// imageOf returns the image of one of the unit's services.
func (i *inspection) imageOf(svc workload.Service) string {
	return workload.Container(&workload.Template(i.unit.Workload).Spec, svc.Container).Image
}

// userOf returns the service that runs an image, or else the unit's name.
func (i *inspection) userOf(image string) string {
	index := slices.IndexFunc(i.unit.Services, func(s workload.Service) bool { return i.imageOf(s) == image })
	return i.unit.Services[max(index, 0)].Name
}
