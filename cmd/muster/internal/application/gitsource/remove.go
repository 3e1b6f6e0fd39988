package gitsource

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// Remove deletes a source's own objects in one transaction, which also ends the runner's access. It keeps the
// namespace, the deployed objects and their inventories.
func (c *Client) Remove(ctx context.Context, name string) error {
	id, err := c.locateRemains(ctx, name)
	if err != nil {
		return err
	}
	objects, err := c.ownObjects(ctx, id)
	if err != nil {
		return err
	}
	var tx sdk.Transaction
	plan := []string{fmt.Sprintf("This removes source %s from namespace %s, with its credentials:", name, id.Namespace)}
	for _, object := range objects {
		tx.Delete(object)
		plan = append(plan, "  "+describe(object))
	}
	plan = append(plan, "The application keeps running, and keeps its data.")
	s, err := c.read(ctx, id)
	if err == nil {
		plan = append(plan, s.removalNotes()...)
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, c.API, id.Namespace, gitstatus.Name(name))
	if err == nil && id.owns(secret) {
		plan = append(plan, id.describeSecretLoss(secret.Data)...)
	}
	if err := c.confirm(strings.Join(plan, "\n")); err != nil {
		return err
	}
	if _, err := tx.Commit(ctx, c.API); err != nil {
		return err
	}
	c.report("Source %s removed. Revoke its deploy key or token on the Git server.", name)
	return nil
}

func (id ID) describeSecretLoss(secret map[string][]byte) (lines []string) {
	if len(secret[settings.EnvFile]) > 0 {
		lines = append(lines, "The Secret has the source's --env-file. If you have no other copy, save it first:",
			"  "+id.secretCommand(settings.EnvFile))
	}
	if len(secret[settings.TargetEnv]) > 0 {
		lines = append(lines, "The Secret has env files for single targets. If you have no other copies, save them first. "+
			"This prints each directory with its file in base64:", "  "+id.secretCommand(settings.TargetEnv))
	}
	if recipients := ageRecipients(secret); len(recipients) > 0 {
		lines = append(lines, id.describeAgeKeyLoss(recipients)...)
	}
	return lines
}

func (s *Source) removalNotes() (lines []string) {
	if !s.isAdmin() {
		lines = append(lines, fmt.Sprintf("To take it over, add a source with --namespace %s.", s.Namespace))
	}
	if s.Status.Targets["."].Project == s.Name {
		lines = append(lines, fmt.Sprintf("A source with another name finds the project's volumes only if the Compose file has `name: %s`.", s.Name))
	}
	if s.count(isBusy) > 0 {
		lines = append(lines, fmt.Sprintf("This interrupts a deployment. To wait for the deployment, first run `%s`.", s.command("sync")))
	}
	return lines
}

// locateRemains also finds a source without settings. Deleting a namespace leaves the cluster-scoped bindings.
func (c *Client) locateRemains(ctx context.Context, name string) (ID, error) {
	id, locateErr := c.locate(ctx, name)
	if !errors.Is(locateErr, errNotFound) {
		return id, locateErr
	}
	for _, namespace := range c.usualNamespaces(name) {
		id := ID{Name: name, Namespace: namespace}
		objects, err := c.ownObjects(ctx, id)
		if len(objects) > 0 || (err != nil && !apierrors.IsForbidden(err)) {
			return id, err
		}
	}
	return ID{}, locateErr
}

// ownObjects returns the existing objects with the source's names and label.
func (c *Client) ownObjects(ctx context.Context, id ID) (objects []sdk.Object, err error) {
	for _, object := range (Spec{ID: id}).Objects() {
		live, err := c.metadataOf(ctx, object)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return nil, err
		case id.owns(live):
			object.SetUID(live.UID)
			objects = append(objects, object)
		}
	}
	return objects, nil
}
