// Package compose deploys, inspects and removes a Compose project in a cluster. It implements `muster compose`.
// See DESIGN.md.
package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/sdk"
)

// Client works on one project.
type Client struct {
	API    *sdk.Client
	Access kubeconfig.Access
	// Registry replaces the cluster's built-in registry for the images of directories. It may be nil.
	Registry dirimage.Registry
	// Project is the project's name. Namespace is set by the user, or else by Locate.
	Project, Namespace string
	// LastLines returns the last log lines of a container's current or previous run.
	LastLines func(ctx context.Context, namespace, pod, container string, previous bool) []string
	// Grace is the value of --timeout: the seconds that a container gets to stop. It is nil for each service's own period.
	Grace  *int64
	Report *report.Output
	// Local is nil in a cluster.
	Local  *workstation.Machine
	Advice Advice
	// ForSource is true if the command is part of an action on the project's Git source, which then needs no warning.
	ForSource bool
}

// Advice replaces the parts of errors that name the flags of `muster compose`. An empty field keeps the default.
type Advice struct {
	// NameSetting sets a project's name.
	NameSetting string
	// Uploader needs the permission to push images.
	Uploader string
	// OtherProject resolves a conflict with the project that %s stands for.
	OtherProject string
	// HostPaths follows the rejection of a pod with absolute paths.
	HostPaths string
}

// Locate sets the namespace, unless the user has chosen one. The default is the project's name. The namespace of the
// kubeconfig's context applies if the project is already there, or if the user may not use the default.
func (c *Client) Locate(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, grpccall.Timeout, grpccall.ErrNoResponse)
	defer cancel()
	chosen := c.Namespace != ""
	c.Namespace = cmp.Or(c.Namespace, translate.Name(c.Project))
	_, err := sdk.Get[*corev1.ConfigMap](ctx, c.API, c.Namespace, c.recordKey().Name)
	contextHasNamespace := c.Access.Namespace != "" && c.Access.Namespace != metav1.NamespaceDefault
	switch {
	case err == nil, chosen && apierrors.IsNotFound(err):
		return nil
	case apierrors.IsForbidden(err) && !chosen && contextHasNamespace:
		c.Namespace = c.Access.Namespace
		return nil
	case apierrors.IsForbidden(err):
		return fmt.Errorf("you may not use namespace %s: choose yours with --namespace", c.Namespace)
	case !apierrors.IsNotFound(err):
		return cmp.Or(context.Cause(ctx), err)
	}
	records, err := sdk.List[*corev1.ConfigMap](ctx, c.API, sdk.ListOptions{
		LabelSelector: c.labels().String(),
		FieldSelector: "metadata.name=" + c.recordKey().Name,
	})
	if err != nil || len(records.Items) == 0 {
		return ignore(err, apierrors.IsForbidden)
	}
	for _, record := range records.Items {
		if record.Namespace == c.Access.Namespace {
			c.Namespace = record.Namespace
			return nil
		}
	}
	// Any user can create such a record, so it must not decide where secrets go.
	return fmt.Errorf("project %s is in namespace %s: add --namespace %[2]s, or --namespace %s for a separate copy",
		c.Project, records.Items[0].Namespace, c.Namespace)
}

func (c *Client) watch(ctx context.Context, kinds []watched.Kind, do func(context.Context, *watched.View) error) error {
	return watched.Run(ctx, c.API, c.Namespace, kinds, do)
}

func (c *Client) labels() labels.Set {
	return labels.Set{translate.LabelManagedBy: translate.Manager, translate.LabelProject: translate.Name(c.Project)}
}

// owns reports whether an object belongs to the project. Controllers copy labels to the objects that they own.
func (c *Client) owns(o metav1.Object) bool {
	return c.labels().AsSelector().Matches(labels.Set(o.GetLabels())) && metav1.GetControllerOf(o) == nil
}

func (c *Client) reportAll(services []workload.Service, text string) {
	for _, svc := range services {
		c.Report.Progress(svc.Name, text)
	}
}

// ignore returns nil for an expected error.
func ignore(err error, expected func(error) bool) error {
	if err != nil && expected(err) {
		return nil
	}
	return err
}

// unchanged is the error for problems that were found before the first write. It is nil if there are none.
func unchanged(problems ...error) error {
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("nothing was changed:\n  %s", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	return nil
}
