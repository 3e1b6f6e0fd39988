package follow

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/sdk"
)

// Label marks the ConfigMap of a State. It is separate from the project's record, because an undo must not rewind it.
const Label = composemeta.FollowedTagsLabel

const stateKey = "tags.json"

// State has the followed tags of a project, by their names in the Compose file.
type State struct {
	Tags map[string]*Tag

	api    *sdk.Client
	stored *corev1.ConfigMap
}

// Load reads the state of a project, which may be empty.
func Load(ctx context.Context, api *sdk.Client, namespace, project string) (*State, error) {
	project = translate.Name(project)
	name := "compose-" + project + ".tags"
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, api, namespace, name)
	s := &State{Tags: map[string]*Tag{}, api: api, stored: stored}
	if apierrors.IsNotFound(err) {
		labels := map[string]string{translate.LabelManagedBy: translate.Manager, translate.LabelProject: project, Label: "true"}
		s.stored = &corev1.ConfigMap{Namespace: namespace, Name: name, Labels: labels}
		return s, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the followed tags: %w", err)
	}
	var tags map[string]Tag
	if err := json.Unmarshal([]byte(stored.Data[stateKey]), &tags); err != nil {
		return nil, fmt.Errorf("read the followed tags: %w: run `kubectl delete configmap %s -n %s`", err, name, namespace)
	}
	for name, tag := range tags {
		s.Tags[name] = &tag
	}
	return s, nil
}

// Save writes the state if it has changed.
func (s *State) Save(ctx context.Context) error {
	encoded, err := json.Marshal(s.Tags)
	if err != nil {
		return err
	}
	isNew := s.stored.UID == ""
	if s.stored.Data[stateKey] == string(encoded) || (isNew && len(s.Tags) == 0) {
		return nil
	}
	next := s.stored.DeepCopy()
	next.Data = map[string]string{stateKey: string(encoded)}
	if isNew {
		next, err = sdk.Create(ctx, s.api, next)
	} else {
		next, err = sdk.Update(ctx, s.api, next)
	}
	if err != nil {
		return fmt.Errorf("store the followed tags: %w", err)
	}
	s.stored = next
	return nil
}

// Pins returns the references to deploy, by tag.
func (s *State) Pins() map[string]string {
	pins := map[string]string{}
	for name, tag := range s.Tags {
		if tag.Pinned != "" {
			pins[name] = name + "@" + tag.Pinned
		}
	}
	return pins
}

// Outrun returns the tags whose tasks must not run, in order.
func (s *State) Outrun() (names []string) {
	for name, tag := range s.Tags {
		if tag.OmitsTasks() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Rejected returns the references of the tags' current images that have been rolled back.
func (s *State) Rejected() (references []string) {
	for name, tag := range s.Tags {
		if tag.Interval != 0 && tag.LatestIsRejected() {
			references = append(references, name+"@"+tag.Latest)
		}
	}
	slices.Sort(references)
	return references
}
