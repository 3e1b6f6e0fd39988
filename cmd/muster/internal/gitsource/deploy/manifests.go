package deploy

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/cmd/muster/internal/apply"
	"github.com/musterhq/muster/cmd/muster/internal/apply/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/apply/manifest"
	"github.com/musterhq/muster/cmd/muster/internal/apply/readiness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// fieldManager is that of `muster apply`, so a source takes over what was applied by hand.
const fieldManager = "muster"

func (j *job) inventory() *inventory.Inventory {
	return &inventory.Inventory{Client: j.api, Namespace: j.snapshot.Namespace, Name: j.Target.Inventory}
}

func (j *job) applyManifests(ctx context.Context) error {
	s := j.snapshot
	manifests, err := loadManifests(manifestsFile(s.directory, j.Path))
	if err != nil {
		return fmt.Errorf("read the rendered objects: %w", err)
	}
	j.filter = j.filter.With(secretValues(manifests)...)
	j.warn(s.summaries[j.Path].Warnings...)
	var warnings []string
	err = apply.Run(ctx, apply.Config{
		Client:        j.api,
		Namespace:     s.defaultNamespace(metav1.NamespaceDefault),
		Manager:       fieldManager,
		Options:       []sdk.WriteOption{sdk.Force()},
		Wait:          true,
		Timeout:       jobTimeout,
		Out:           j,
		Err:           j,
		Warnings:      &warnings,
		OnApproval:    func() { j.report("a rollout awaits approval: run `muster rollout promote` or `muster rollout abort`") },
		Inventory:     j.inventory(),
		Elsewhere:     s.declared,
		Preflight:     true,
		CheckRollouts: true,
		RetryJobs:     j.Fresh,
	}, manifests)
	j.warn(warnings...)
	var rolledBack *readiness.RolloutError
	if errors.As(err, &rolledBack) {
		j.cause = gitstatus.CauseRolledBack
	}
	return err
}

// pruneManifests also surveys a vanished target: it declares nothing, so the inventory holds all of its objects.
func (j *job) pruneManifests(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	s := j.snapshot
	result, err := j.inventory().Prune(ctx, inventory.Options{
		Declared:  sets.New(s.summaries[j.Path].Objects...),
		Elsewhere: s.declared,
		HoldAll:   s.incomplete,
		Confirmed: j.Confirmed,
		Forget:    j.Kept,
	})
	for _, item := range result.Deleted {
		j.report("%s pruned", item.Ref)
	}
	j.warn(result.Warnings...)
	if errors.Is(err, inventory.ErrIncomplete) {
		j.cause = gitstatus.CauseDeploy
	}
	if err != nil {
		return err
	}
	j.hold(result.Held)
	j.result.Remaining = len(result.Held)+len(result.Deferred) > 0
	return nil
}

// secretValues returns the values of all Secrets, including malformed values, which an error is most likely to quote.
func secretValues(manifests []manifest.Manifest) []string {
	var values []string
	for _, m := range manifests {
		if m.Group != "" || m.Kind != "Secret" {
			continue
		}
		var secret struct{ Data, StringData any }
		decoder := json.NewDecoder(bytes.NewReader(m.JSON))
		decoder.UseNumber()
		_ = decoder.Decode(&secret) // The server reports a malformed Secret.
		values = append(values, scalars(secret.StringData)...)
		for _, value := range scalars(secret.Data) {
			decoded, _ := base64.StdEncoding.DecodeString(value)
			values = append(values, value, string(decoded))
		}
	}
	return values
}

// scalars returns the leaves of a JSON value. A key without a value is a leaf, as in YAML's {password:text}.
func scalars(value any) (leaves []string) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for key, item := range value {
			if item == nil {
				item = key
			}
			leaves = append(leaves, scalars(item)...)
		}
	case []any:
		for _, item := range value {
			leaves = append(leaves, scalars(item)...)
		}
	default:
		leaves = append(leaves, fmt.Sprint(value))
	}
	return leaves
}
