package resourceclaim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	dra "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

const (
	claimIndex    = "resource claim"
	templateIndex = "resource claim template"
	// eventInterval is how often the event about a missing template is repeated. Events expire after an hour.
	eventInterval = 15 * time.Minute
)

// PodController applies the results of FromTemplate and Reserve.
type PodController struct {
	client    *sdk.Client
	events    podcontrol.Recorder
	pods      *informer.Informer[*corev1.Pod]
	claims    *informer.Informer[*resourcev1.ResourceClaim]
	templates *informer.Informer[*resourcev1.ResourceClaimTemplate]
}

// NewForPods creates the controller that creates and reserves claims. Call it before the caches run.
func NewForPods(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *PodController {
	c := &PodController{client: client, events: events, pods: controller.Cache[*corev1.Pod](caches),
		claims: controller.Cache[*resourcev1.ResourceClaim](caches), templates: controller.Cache[*resourcev1.ResourceClaimTemplate](caches)}
	c.pods.AddIndex(claimIndex, func(pod *corev1.Pod) (keys []string) {
		for name := range dra.PodClaims(pod) {
			keys = append(keys, pod.Namespace+"/"+name)
		}
		return keys
	})
	c.pods.AddIndex(templateIndex, func(pod *corev1.Pod) (keys []string) {
		for _, entry := range pod.Spec.ResourceClaims {
			if entry.ResourceClaimTemplateName != nil {
				keys = append(keys, pod.Namespace+"/"+*entry.ResourceClaimTemplateName)
			}
		}
		return keys
	})
	return c
}

// Name implements controller.Controller.
func (c *PodController) Name() string { return "podresourceclaim" }

// Inputs implements controller.Controller.
func (c *PodController) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(func(pod *corev1.Pod) []controller.Request {
			if len(pod.Spec.ResourceClaims) == 0 {
				return nil
			}
			return controller.Self(pod)
		}),
		controller.For(func(claim *resourcev1.ResourceClaim) []controller.Request {
			return requests(c.pods.ByIndex(claimIndex, claim.Namespace+"/"+claim.Name))
		}),
		controller.For(func(template *resourcev1.ResourceClaimTemplate) []controller.Request {
			return requests(c.pods.ByIndex(templateIndex, template.Namespace+"/"+template.Name))
		}),
	}
}

// Outputs implements controller.Controller.
func (c *PodController) Outputs() []string {
	return []string{controller.Shared("resourceclaims"), controller.Shared("resourceclaims/status"), controller.Shared("pods/status")}
}

// Reconcile implements controller.Controller.
func (c *PodController) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	pod, ok := c.pods.Get(req.Namespace, req.Name)
	if !ok || !podstate.Active(pod) {
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, pod.Size())
	defer release()
	result, err := c.generate(ctx, pod)
	return result, errors.Join(err, c.reserve(ctx, pod))
}

// generate creates the pod's missing claims and records them in its status. The transaction is conditional on
// the pod's resourceVersion, so neither a crash nor a stale cache creates a claim twice.
func (c *PodController) generate(ctx context.Context, pod *corev1.Pod) (controller.Result, error) {
	var tx sdk.Transaction
	var entries, generic []string // generic pairs each claim's name with its prefix
	statuses := slices.Clone(pod.Status.ResourceClaimStatuses)
	bytes := 0
	for _, entry := range pod.Spec.ResourceClaims {
		if bytes >= batch.MaxBytes || tx.Len() == sdk.MaxOperations-1 {
			break // The update of the pod triggers the reconcile that continues.
		}
		missing, err := c.missing(ctx, pod, &entry)
		if err != nil {
			return controller.Result{}, err
		}
		if !missing {
			continue
		}
		template, ok := c.templates.Get(pod.Namespace, *entry.ResourceClaimTemplateName)
		if !ok {
			c.failed(pod, entry.Name, fmt.Sprintf("resource claim template %[1]q: resourceclaimtemplate.resource.k8s.io %[1]q not found", *entry.ResourceClaimTemplateName))
			return controller.Result{RequeueAfter: eventInterval}, nil
		}
		claim := FromTemplate(pod, entry.Name, template, rand.String(5))
		tx.Create(claim)
		bytes += claim.Size()
		entries, generic = append(entries, entry.Name), append(generic, claim.Name, claim.GenerateName)
		statuses = append(slices.DeleteFunc(statuses, func(s corev1.PodResourceClaimStatus) bool { return s.Name == entry.Name }),
			corev1.PodResourceClaimStatus{Name: entry.Name, ResourceClaimName: &claim.Name})
	}
	if len(entries) == 0 {
		return controller.Result{}, nil
	}
	updated := pod.DeepCopy()
	updated.Status.ResourceClaimStatuses = statuses
	// The pod goes first, so that a stale attempt reports a conflict and not an exceeded quota.
	_, err := c.client.Transact(ctx, append([]sdk.Operation{sdk.UpdateStatusOp(updated)}, tx.Operations()...)...)
	if err == nil || stale(err) {
		return controller.Result{}, nil
	}
	if i, ok := sdk.RefusedOperation(err); ok && i > 0 {
		entries = entries[i-1:]
	}
	// Without the random suffix, the events of all retries are equal, and are counted in one Event.
	c.failed(pod, entries[0], "create ResourceClaim: "+strings.NewReplacer(generic...).Replace(sdk.Reason(err)))
	return controller.Result{}, fmt.Errorf("create the ResourceClaims of pod %s/%s: %w", pod.Namespace, pod.Name, err)
}

func (c *PodController) failed(pod *corev1.Pod, entry, cause string) {
	c.events.Event(pod, corev1.EventTypeWarning, "FailedResourceClaimCreation", "PodResourceClaim %s: %s", entry, cause)
}

// missing reports whether an entry needs a claim from its template: it never had one, or the claim was deleted.
func (c *PodController) missing(ctx context.Context, pod *corev1.Pod, entry *corev1.PodResourceClaim) (bool, error) {
	name, generated, err := dra.Name(pod, entry)
	if !generated || name == nil {
		return errors.Is(err, dra.ErrClaimNotFound), nil
	}
	claim, ok := c.claims.Get(pod.Namespace, *name)
	if !ok {
		claim, err = sdk.Get[*resourcev1.ResourceClaim](ctx, c.client, pod.Namespace, *name)
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("get ResourceClaim %s/%s: %w", pod.Namespace, *name, err)
	}
	return err != nil || !metav1.IsControlledBy(claim, pod), nil
}

func (c *PodController) reserve(ctx context.Context, pod *corev1.Pod) error {
	for name, generated := range dra.PodClaims(pod) {
		claim, ok := c.claims.Get(pod.Namespace, name)
		if !ok || (generated && !metav1.IsControlledBy(claim, pod)) {
			continue
		}
		if reserved := Reserve(claim, pod); reserved != nil {
			if _, err := sdk.UpdateStatus(ctx, c.client, reserved); err != nil && !stale(err) {
				return fmt.Errorf("reserve ResourceClaim %s/%s for pod %s: %w", pod.Namespace, name, pod.Name, err)
			}
		}
	}
	return nil
}
