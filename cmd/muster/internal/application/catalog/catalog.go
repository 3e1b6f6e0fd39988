// Package catalog finds applications by their records, and prints their revisions.
package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/sdk"
)

// Application is an application that has a record.
type Application struct {
	Name      string            `json:"name"`
	Namespace string            `json:"namespace"`
	Kind      application.Kind  `json:"kind"`
	Owner     application.Owner `json:"owner"`
	// Revisions begin with the newest.
	Revisions []application.Revision `json:"revisions"`
	// Drift and Unrecorded are set by Observe. Unrecorded is true if an older client has deployed after the newest revision.
	Drift      []string `json:"drift,omitempty"`
	Unrecorded bool     `json:"unrecorded,omitempty"`
}

// ID identifies the application.
func (a Application) ID() application.ID {
	return application.ID{Namespace: a.Namespace, Kind: a.Kind, Name: a.Name}
}

// Observe compares the application with the cluster.
func (a *Application) Observe(ctx context.Context, api *sdk.Client) error {
	state, err := revision.Observe(ctx, api, a.ID())
	a.Unrecorded = !state.IsCurrent
	for _, difference := range state.Drift {
		a.Drift = append(a.Drift, difference.String())
	}
	return err
}

// List returns the applications of a namespace, or of all namespaces. It skips damaged records.
func List(ctx context.Context, api *sdk.Client, namespace string) ([]Application, error) {
	page, err := sdk.List[*corev1.ConfigMap](ctx, api, sdk.ListOptions{Namespace: namespace, LabelSelector: application.Label})
	if err != nil {
		return nil, err
	}
	all := []Application{}
	for _, stored := range page.Items {
		id, isRecord := application.IDOfRecord(stored.Namespace, stored.Name)
		record, err := application.Of(stored)
		if !isRecord || err != nil || record.Newest() == nil {
			continue
		}
		slices.Reverse(record.Revisions)
		all = append(all, Application{Name: id.Name, Namespace: id.Namespace, Kind: id.Kind, Owner: record.Owner, Revisions: record.Revisions})
	}
	slices.SortFunc(all, func(a, b Application) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	return all, nil
}

// Find returns the application with a name, or the only application of a Git source with that name. KIND.NAME selects
// among the kinds. It searches the namespaces in order, in which "" stands for all, and skips those that the user may not list.
func Find(ctx context.Context, api *sdk.Client, name string, namespaces ...string) (Application, error) {
	for _, namespace := range namespaces {
		all, err := List(ctx, api, namespace)
		if err != nil && (len(namespaces) == 1 || !apierrors.IsForbidden(err)) {
			return Application{}, err
		}
		switch found := named(all, name); len(found) {
		case 0:
		case 1:
			return found[0], nil
		default:
			return Application{}, ambiguous(name, found)
		}
	}
	return Application{}, fmt.Errorf("application %s has no revisions: `muster history applications -A` lists the applications that have revisions", name)
}

func named(all []Application, name string) []Application {
	found := slices.DeleteFunc(slices.Clone(all), func(a Application) bool {
		isProject := a.Kind == application.Compose && a.Name == translate.Name(name)
		return !isProject && a.Name != name && a.fullName() != name
	})
	if len(found) > 0 {
		return found
	}
	return slices.DeleteFunc(all, func(a Application) bool { return a.Owner.Source != name })
}

func (a Application) fullName() string { return string(a.Kind) + "." + a.Name }

func ambiguous(name string, found []Application) error {
	var choices []string
	for _, a := range found {
		choices = append(choices, fmt.Sprintf("\n  application/%s -n %s", a.fullName(), a.Namespace))
	}
	return fmt.Errorf("several applications match %s: choose one of these:%s", name, strings.Join(choices, ""))
}
