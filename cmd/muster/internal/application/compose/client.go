// Package compose deploys, inspects and removes a Compose project in a cluster. It implements `muster compose`.
// See DESIGN.md.
package compose

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/lifecycle"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/sdk"
)

// Client works on one project.
type Client struct {
	// The Namespace is set by the user, or else by Locate.
	scope.Scope
	Access kubeconfig.Access
	// Registry replaces the cluster's built-in registry for the images of directories. It may be nil.
	Registry dirimage.Registry
	// LastLines returns the last log lines of a container's current or previous run.
	LastLines func(ctx context.Context, namespace, pod, container string, previous bool) []string
	// OpenFiles replaces containerfiles.Of. It may be nil.
	OpenFiles func(podexec.Container) containerfiles.Files
	// Grace is the value of --timeout: the seconds that a container gets to stop. It is nil for each service's own period.
	Grace  *int64
	Report *report.Output
	// Local is nil in a cluster.
	Local  *workstation.Machine
	Advice Advice
	// ForSource is true if the command is part of an action on the project's Git source. It then does not warn that the source can reverse it.
	ForSource bool
}

// Advice replaces the parts of errors that name the flags of `muster compose`. An empty field keeps the default.
type Advice struct {
	// NameSetting sets a project's name.
	NameSetting string
	// Uploader needs the permission to push images.
	Uploader string
}

// Locate sets the namespace, unless the user has chosen one. The default is the project's name. The namespace of the
// kubeconfig's context applies if the project is already there, or if the user may not use the default.
func (c *Client) Locate(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, grpccall.Timeout, grpccall.ErrNoResponse)
	defer cancel()
	chosen := c.Namespace != ""
	c.Namespace = cmp.Or(c.Namespace, translate.Name(c.Project))
	_, err := sdk.Get[*corev1.ConfigMap](ctx, c.API, c.Namespace, c.RecordKey().Name)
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
		LabelSelector: c.Labels().String(),
		FieldSelector: "metadata.name=" + c.RecordKey().Name,
	})
	if err != nil || len(records.Items) == 0 {
		return txn.Ignore(err, apierrors.IsForbidden)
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

// control returns the Controller that starts and stops the project's services.
func (c *Client) control() *lifecycle.Controller {
	return &lifecycle.Controller{Scope: c.Scope, Report: c.Report, LastLines: c.LastLines, Grace: c.Grace}
}
