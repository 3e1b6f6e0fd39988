package compose

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/observed"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/sdk"
)

// ListedProject is a line of `muster compose ls`. Status has the form "exited(1), running(2)". Health and Ready are the
// project's status and its ready services, as in the dashboard.
type ListedProject struct{ Name, Status, Namespace, Health, Ready string }

// Projects returns the projects that have running containers or are unhealthy, or with all, any containers. Without c.Namespace, it
// searches all namespaces, or that of the kubeconfig's context if the user may not.
func (c *Client) Projects(ctx context.Context, all bool) ([]ListedProject, error) {
	records, err := c.listRecords(ctx)
	if err != nil {
		return nil, err
	}
	projects := []ListedProject{}
	for _, stored := range records {
		var r record
		_ = json.Unmarshal([]byte(stored.Data[recordField]), &r) // The label also names the project.
		one := &Client{API: c.API, Project: cmp.Or(r.Project, stored.Labels[translate.LabelProject]), Namespace: stored.Namespace}
		if watched.KeyOf(stored) != one.RecordKey() {
			continue
		}
		state := observed.Project(ctx, c.API, one.Namespace, translate.Name(one.Project))
		containers, err := one.Ps(ctx, Selection{}, all || len(state.Unhealthy) > 0)
		if err != nil {
			return nil, err
		}
		drift, err := revision.Drift(ctx, c.API, one.ID())
		if err != nil {
			c.Report.Warnf("project %s was not checked for drift: %v", one.Project, err)
		}
		states := countStates(containers)
		if len(drift) > 0 {
			states = append(states, fmt.Sprintf("drifted(%d)", len(drift)))
		}
		if len(states) > 0 {
			projects = append(projects, ListedProject{
				Name: one.Project, Status: strings.Join(states, ", "), Namespace: one.Namespace, Health: state.Status, Ready: state.Ready,
			})
		}
	}
	slices.SortStableFunc(projects, func(a, b ListedProject) int { return strings.Compare(a.Name, b.Name) })
	return projects, nil
}

func (c *Client) listRecords(ctx context.Context) ([]*corev1.ConfigMap, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, grpccall.Timeout, grpccall.ErrNoResponse)
	defer cancel()
	options := sdk.ListOptions{Namespace: c.Namespace, LabelSelector: translate.LabelManagedBy + "=" + translate.Manager}
	page, err := sdk.List[*corev1.ConfigMap](ctx, c.API, options)
	if apierrors.IsForbidden(err) && c.Namespace == "" {
		options.Namespace = cmp.Or(c.Access.Namespace, metav1.NamespaceDefault)
		page, err = sdk.List[*corev1.ConfigMap](ctx, c.API, options)
	}
	if apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("you may not use namespace %s: choose yours with --namespace", options.Namespace)
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return page.Items, nil
}

func countStates(containers []Container) []string {
	counts := map[string]int{}
	for _, c := range containers {
		counts[c.State]++
	}
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s(%d)", state, counts[state]))
	}
	return parts
}
