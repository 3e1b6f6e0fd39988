package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/safeguard"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/autoscaled"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// Unattended adapts a Client to a Git source, which has no Docker and nobody to answer. Its Client runs one command.
type Unattended struct {
	// Pins has the references of the followed tags.
	Pins map[string]string
	// Unset has the variables that the project uses without a value.
	Unset []string
	// Observation is how long a checked rollout observes new pods, unless the service says.
	Observation time.Duration

	// The command sets the remaining fields.
	Warnings []Warning
	Held     []inventory.Item
	// RolledBack is true if a service's update was rolled back or has halted.
	RolledBack bool
}

// Warning is a message about a deployment that has not failed.
type Warning struct {
	// Kind is empty for most warnings.
	Kind    WarningKind
	Message string
}

// WarningKind classifies a Warning.
type WarningKind string

// FilesNotCopied means that the repository has other files than a volume was filled with.
const FilesNotCopied WarningKind = "FilesNotCopied"

// advice chooses between the remedies for a user of `up` and for the user of a Git source.
func (c *Client) advice(byHand, unattended string) string {
	if c.Unattended != nil {
		return unattended
	}
	return byHand
}

// prepareUnattended adapts the record to the source, and finds the autoscalers.
func (d *deployment) prepareUnattended(ctx context.Context) error {
	d.remembered.FromGit = d.Unattended != nil || d.staysWithSource(ctx)
	if d.Unattended == nil {
		return nil
	}
	if d.remembered.InPlace != "" {
		return fmt.Errorf("the services' files are in %s on node %s, and a Git source cannot mount them in place: in that directory, "+
			"run `%s` and `muster compose up --directories copy`", d.remembered.InPlace, d.remembered.Node, d.downCommand())
	}
	if err := d.checkUnset(); err != nil {
		return err
	}
	d.remembered.Domains = slices.DeleteFunc(d.remembered.Domains, func(domain string) bool {
		return slices.Contains(d.remembered.SourceDomains, domain)
	})
	d.remembered.SourceDomains = d.Domains
	for tag, reference := range d.Unattended.Pins {
		d.remembered.Images[tag] = pinnedImage{Reference: reference}
	}
	scalers, err := sdk.List[*autoscalingv2.HorizontalPodAutoscaler](ctx, d.API, sdk.ListOptions{Namespace: d.Namespace})
	if err != nil {
		return fmt.Errorf("list autoscalers: %w", err)
	}
	d.autoscalers = scalers.Items
	return nil
}

// checkUnset rejects the loss of a variable, which would restart an existing project with an empty password.
func (d *deployment) checkUnset() error {
	lost := slices.DeleteFunc(slices.Clone(d.Unattended.Unset), func(name string) bool { return slices.Contains(d.remembered.Unset, name) })
	d.remembered.Unset = d.Unattended.Unset
	if len(lost) == 0 || !d.exists() {
		return nil
	}
	return fmt.Errorf("the existing project would get empty values for %s: supply all variables with `muster git add --env-file`, "+
		"or write ${%s:-} if the value may be empty", strings.Join(lost, ", "), lost[0])
}

// warnOfSource precedes a command that a Git source would reverse.
func (c *Client) warnOfSource(ctx context.Context) {
	if c.Remote != nil && c.Remote.ForSource {
		return
	}
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, c.API, c.Namespace, c.recordKey().Name)
	if err != nil {
		return
	}
	if r, _ := c.record(watched.Snapshot{c.recordKey(): stored}); r.FromGit {
		c.warn("a Git source has deployed this project, and a commit can start its services again: " +
			"if `muster git list` still has the source, run `muster git suspend` or `muster git remove`")
	}
}

// safeguardUnit gives a unit's manifest a checked rollout and its autoscaler's replicas.
func (d *deployment) safeguardUnit(u *unit) {
	if d.Unattended == nil {
		return
	}
	m := d.manifests[watched.KeyOf(u.workload)]
	var services []types.ServiceConfig
	for _, svc := range u.services {
		services = append(services, d.file.Services[svc.Name])
	}
	for name, value := range safeguard.Annotations(d.before, m.typed, services, d.Unattended.Observation) {
		m.annotate(name, value)
	}
	live, exists := d.view.Now()[m.key()].(*appsv1.Deployment)
	scaler := autoscaled.Find(d.autoscalers, prune.Of(m.typed).Kind, m.key().Name)
	if exists && !stopped.Is(live) && autoscaled.Decides(scaler, int32(services[0].GetScale()), stopped.Replicas(live)) {
		m.typed.(*appsv1.Deployment).Spec.Replicas = live.Spec.Replicas
		_ = unstructured.SetNestedField(m.fields.Object, int64(stopped.Replicas(live)), "spec", "replicas") // The spec has been decoded.
	}
}

// concludeUnattended sets the results.
func (d *deployment) concludeUnattended(succeeded bool) {
	if d.Unattended == nil || d.plan == nil {
		return
	}
	s := d.view.Now()
	for _, u := range d.units {
		if u.launched() && safeguard.HasFailed(s, u.workload) {
			d.Unattended.RolledBack = true
		}
	}
	if succeeded && d.RemoveOrphans {
		d.holdClaims(s)
	}
}

// compareCommitted reports the files that a commit cannot change, because their volume has a service's data.
func (d *deployment) compareCommitted(name, digest string, claim *corev1.PersistentVolumeClaim) {
	if cmp.Or(claim.Annotations[digestAnnotation], noFiles) == digest {
		return
	}
	problem := "the repository's changes to " + name + " are not deployed"
	if digest == noFiles {
		problem = "the repository lacks the files that were copied earlier"
	}
	message := fmt.Sprintf("%s, and volume %s keeps its data: mount configuration with :ro so that it follows commits, "+
		"or accept the difference with `kubectl annotate --overwrite pvc %[2]s -n %[3]s %s=%s`",
		problem, claim.Name, d.Namespace, digestAnnotation, digest)
	d.addWarning(Warning{Kind: FilesNotCopied, Message: message})
}

// TagUsers returns the deployed services by the tags of their images. The stopped services have the tag "".
func (c *Client) TagUsers(ctx context.Context) (map[string]follow.Users, error) {
	users := map[string]follow.Users{}
	err := c.watch(ctx, watched.RunningKinds, func(_ context.Context, v *watched.View) error {
		s := v.Now()
		for _, u := range c.deployed(s) {
			if u.workload.GetAnnotations()[inventorymeta.Annotation] != "" { // Manifests have taken it over.
				continue
			}
			for _, svc := range u.services {
				tag, user := follow.UserOf(s, u.workload, svc)
				users[tag] = append(users[tag], user)
			}
		}
		return nil
	})
	return users, err
}

// ResolveTag returns the digest that a service's node pulls for a tag, with the namespace's pull Secrets.
func (c *Client) ResolveTag(ctx context.Context, service, tag string) (digest string, err error) {
	err = c.watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		d := &deployment{Client: c, view: v, before: v.Now(), plan: &translate.Plan{}}
		_, err := sdk.Get[*corev1.Namespace](ctx, c.API, "", c.Namespace)
		d.newNamespace = apierrors.IsNotFound(err)
		config := types.ServiceConfig{Name: service}
		config.Image = tag
		digest, err = (&imageProvider{deployment: d}).resolveOnNode(ctx, config)
		return err
	})
	return digest, err
}
