package gitsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
)

// keyRetryInterval is long, because SSH servers block a client that fails to log in too often.
const keyRetryInterval = 10 * time.Second

// AddOptions are the arguments and flags of `muster git add`. An existing source keeps what they omit.
type AddOptions struct {
	Name         string
	URL          *fetch.URL
	ClusterAdmin *bool
	// Edit sets the settings that the user has given.
	Edit func(*settings.Settings)
	// Secrets has the keys to change. An empty value deletes its key.
	Secrets map[string][]byte
	// TargetEnvFiles has the env files to change, by their targets' directories. An empty file deletes its entry.
	TargetEnvFiles map[string][]byte
	// NewKey replaces the deploy key, and NewAgeKey adds an age key.
	NewKey, NewAgeKey bool
	// Fingerprints confirm host keys without a prompt. Rescan replaces the pinned keys.
	Fingerprints []string
	Rescan       bool
	DryRun       bool
	// Wait waits for the deployment. With a generated deploy key, that also needs WaitForKey.
	Wait, WaitForKey bool
}

func (o AddOptions) changesSecret() bool {
	return len(o.Secrets) > 0 || len(o.TargetEnvFiles) > 0 || o.NewKey || o.NewAgeKey
}

// addition is one run of Add.
type addition struct {
	*Client
	options AddOptions
	spec    Spec
	// stored and secret are what the cluster has, or nil.
	stored *Source
	secret *corev1.Secret
	// generatedKey is true if the Git server cannot know the deploy key yet.
	generatedKey bool
	// newRecipient belongs to a generated age key.
	newRecipient string
}

func (a *addition) storedSecrets() map[string][]byte {
	if a.secret == nil {
		return nil
	}
	return a.secret.Data
}

// Add creates a source, or changes an existing source and recreates its missing objects.
func (c *Client) Add(ctx context.Context, o AddOptions) error {
	a := &addition{Client: c, options: o}
	if err := a.prepare(ctx); err != nil {
		return err
	}
	c.result().Namespace = a.spec.Namespace
	c.result().Exists = a.stored != nil
	pinned, err := a.pinHostKeys(ctx)
	if err != nil {
		return err
	}
	if o.DryRun && c.Remote != nil {
		return a.preview(ctx)
	}
	if o.DryRun {
		return a.printManifests(ctx)
	}
	outcome := "updated"
	if a.stored == nil {
		outcome = "added"
	}
	if err := a.write(ctx); err != nil {
		return err
	}
	c.report("Source %s %s in namespace %s.", o.Name, outcome, a.spec.Namespace)
	a.warnOfNamespace(ctx)
	a.reportKeys()
	if !pinned {
		if err := a.pinThroughRunner(ctx); err != nil {
			return err
		}
	}
	return a.finish(ctx)
}

func (a *addition) reportKeys() {
	a.result().DeployKey = a.spec.publicKey(a.spec.Secrets[settings.SSHKey])
	a.result().NewAgeRecipient = a.newRecipient
	if a.generatedKey && a.Remote == nil {
		a.report("%s", a.keyInstructions())
	}
	if a.newRecipient != "" && a.Remote == nil {
		a.report("%s", a.ageKeyInstructions())
	}
}

// prepare computes the spec.
func (a *addition) prepare(ctx context.Context) (err error) {
	a.spec.ID, err = a.place(ctx)
	if err != nil {
		return err
	}
	if err := a.load(ctx); err != nil {
		return err
	}
	if a.stored == nil && a.options.URL == nil {
		return fmt.Errorf("source %s was not found: to create it, give the repository's URL after the name", a.spec.Name)
	}
	if err := a.checkLostSecret(); err != nil {
		return err
	}
	if a.spec.isAdmin() && a.Namespace != "" && a.Namespace != gitstatus.AdminNamespace {
		a.spec.Settings.Namespace = a.Namespace
	}
	hadToken := len(a.spec.Secrets[settings.Token]) > 0
	if err := a.change(); err != nil {
		return err
	}
	if err := a.spec.validate(); err != nil {
		return err
	}
	if hadToken && len(a.spec.Secrets[settings.Token]) == 0 {
		a.warn("this deletes the source's token: to supply another token, use --token-file")
	}
	if a.spec.url().Scheme == fetch.HTTP || a.spec.url().Scheme == fetch.Git {
		a.warn("the connection is unencrypted, so anyone on the network can change what is deployed, and read any token: use HTTPS or SSH")
	}
	return a.confirmChanges()
}

// change applies the options to the spec.
func (a *addition) change() (err error) {
	a.generatedKey, err = a.spec.change(a.options)
	if err != nil {
		return err
	}
	if a.options.NewAgeKey {
		a.newRecipient, err = a.spec.addAgeKey()
		if err != nil {
			return err
		}
	}
	return a.changeTargetEnvFiles()
}

// place chooses the namespace of the source's own objects.
func (a *addition) place(ctx context.Context) (ID, error) {
	o := a.options
	wantsAdmin := o.ClusterAdmin != nil && *o.ClusterAdmin
	id, err := a.locate(ctx, o.Name)
	switch {
	case errors.Is(err, errNotFound):
	case err != nil:
		return ID{}, err
	case wantsAdmin && !a.isUsual(id):
	case !a.isUsual(id) && (o.URL != nil || o.changesSecret()):
		// Any user can create such a source, so it must not decide where credentials go.
		return ID{}, fmt.Errorf("source %s is in namespace %s: add --namespace %[2]s to change it, or --namespace %[1]s for a separate source",
			id.Name, id.Namespace)
	case o.ClusterAdmin != nil && wantsAdmin != id.isAdmin():
		return ID{}, fmt.Errorf("--cluster-admin cannot be changed: run `%s`, which keeps the application, and add the source "+
			"again with the application's --namespace and the same --env-file and --age-key-file",
			id.command("remove"))
	default:
		return id, nil
	}
	if wantsAdmin {
		return ID{Name: o.Name, Namespace: gitstatus.AdminNamespace}, nil
	}
	id = ID{Name: o.Name, Namespace: cmp.Or(a.Namespace, o.Name)}
	_, err = a.searchIn(ctx, id.Namespace, o.Name)
	if apierrors.IsForbidden(err) {
		id.Namespace = a.ContextNamespace
	} else if err != nil {
		return ID{}, err
	}
	if id.isAdmin() {
		return ID{}, fmt.Errorf("namespace %s is reserved for sources with --cluster-admin: choose another with --namespace", id.Namespace)
	}
	return id, nil
}

// load sets the spec to what the cluster has.
func (a *addition) load(ctx context.Context) (err error) {
	a.spec.Secrets = map[string][]byte{}
	if a.API == nil {
		return nil
	}
	a.secret, err = getOptional[*corev1.Secret](ctx, a.Client, a.spec.Namespace, gitstatus.Name(a.spec.Name))
	if err != nil {
		return explainRejection(a.spec.ID, err)
	}
	if a.secret != nil {
		if !a.spec.owns(a.secret) {
			return errUnrelated(a.secret)
		}
		maps.Copy(a.spec.Secrets, a.secret.Data)
	}
	a.stored, err = a.read(ctx, a.spec.ID)
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return err
	case !a.spec.owns(a.stored.configMap):
		return errUnrelated(a.stored.configMap)
	}
	a.spec.Settings, err = settings.Of(a.stored.configMap)
	if err != nil && a.spec.Settings.URL == "" { // The flags can correct a value, but not the format.
		return a.spec.errUnreadable(err)
	}
	return nil
}

// checkLostSecret keeps a repair from restarting an application with empty passwords.
func (a *addition) checkLostSecret() error {
	_, hasEnvFile := a.options.Secrets[settings.EnvFile]
	if a.stored == nil || a.secret != nil || hasEnvFile || len(a.options.TargetEnvFiles) > 0 {
		return nil
	}
	return fmt.Errorf("the Secret of source %s was deleted, with its credentials and variables: restore it with "+
		"`muster backup restore --namespace %s`, or supply the credentials and --env-file again; "+
		"use --env-file '' if the source needs no variables", a.spec.Name, a.spec.Namespace)
}

// confirmChanges protects a working source from a user who meant to add a second source, and protects its age keys.
func (a *addition) confirmChanges() error {
	var plan []string
	if a.stored != nil && a.stored.Status.Commit.ID != "" && a.stored.Settings.URL != a.spec.Settings.URL {
		plan = append(plan, fmt.Sprintf("Source %s already deploys %s.\nThis changes its repository to %s.",
			a.spec.Name, a.stored.Settings.URL, a.spec.Settings.URL))
	}
	plan = append(plan, a.ageKeyLoss()...)
	onlyPrints := a.options.DryRun && a.Remote == nil
	if len(plan) == 0 || onlyPrints {
		return nil
	}
	return a.confirm(strings.Join(plan, "\n"))
}

func (a *addition) keyInstructions() string {
	key := a.spec.publicKey(a.spec.Secrets[settings.SSHKey])
	return "\nAdd this deploy key to the repository, with read-only access:\n\n" + key + "\n"
}

// finish waits for the result of the request that write has stored, or says what happens next.
func (a *addition) finish(ctx context.Context) error {
	switch {
	case a.stored.requests.Suspended:
		a.report("The source is suspended: run `%s` to deploy.", a.spec.command("resume"))
		return nil
	case (a.generatedKey || a.options.NewAgeKey) && a.Remote != nil:
		return nil
	case a.generatedKey && !(a.options.Wait && a.options.WaitForKey), a.options.NewAgeKey && !a.options.Wait:
		a.report("Then run `%s` to deploy immediately and see the result.", a.spec.command("sync"))
		return nil
	case !a.options.Wait:
		a.report("Run `%s` to see the result.", a.spec.command("status"))
		return nil
	case a.generatedKey:
		a.note("Waiting until the server accepts the key. If you press Ctrl-C, the source keeps trying.")
	}
	result, err := a.await(ctx, a.stored)
	for err == nil && a.generatedKey && result.failsWith(gitstatus.CauseAccessDenied) {
		if !wait.Sleep(ctx, keyRetryInterval) {
			return ctx.Err()
		}
		result, err = a.call(ctx, result, poll)
	}
	if err != nil {
		return err
	}
	if err := a.reportResult(ctx, a.stored, result); err != nil {
		return err
	}
	a.reportWithHint("New commits are deployed automatically.", "Follow them with `%s`.", a.spec.command("status"))
	return nil
}
