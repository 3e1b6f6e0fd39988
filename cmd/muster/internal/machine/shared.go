package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/settingsclient"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/version"
)

// sharedSettings returns the pairs of --set that the cluster stores instead of the machines' files. A setting stays in
// the files if it names a file that is not on this computer, and so do the settings that belong with it.
func sharedSettings(pairs []string) (settings.Values, error) {
	values := settings.Values{}
	var remote []string
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		key, isShared := settings.Lookup(name)
		if !isShared || key.MayDiffer {
			continue
		}
		values[name] = flagValue(value)
		if !key.File {
			continue
		}
		content, err := settingsclient.ReadFile(values[name])
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			remote = append(remote, name, key.With)
		} else if err != nil {
			return nil, fmt.Errorf("--set %s: %w", name, err)
		}
		values[name] = content
	}
	maps.DeleteFunc(values, func(name, _ string) bool { return slices.Contains(remote, name) })
	maps.DeleteFunc(values, func(name, _ string) bool {
		key, _ := settings.Lookup(name)
		_, hasSource := values[key.With]
		return key.With != "" && !hasSource
	})
	_, err := settings.Parse(values)
	return values, err
}

// flagValue converts the YAML syntax that --set accepts.
func flagValue(text string) string {
	var list []string
	if strings.HasPrefix(text, "[") && yaml.Unmarshal([]byte(text), &list) == nil {
		return strings.Join(list, ",")
	}
	var scalar string
	if strings.IndexAny(text, `"'`) == 0 && yaml.Unmarshal([]byte(text), &scalar) == nil {
		return scalar
	}
	return text
}

// takeSharedSettings moves the cluster settings of --set from the machines to the run.
func (r *run) takeSharedSettings() (err error) {
	if !r.repairs || !r.storesSettings() {
		return nil
	}
	r.shared, err = sharedSettings(r.Set)
	for _, m := range r.machines {
		maps.DeleteFunc(m.Settings, func(key, value string) bool {
			_, isShared := r.shared[key]
			// The first server creates the default StorageClass before the cluster can store a setting.
			neededAtStart := r.client == nil && key == "disable" && strings.Contains(value, settings.LocalStorage)
			return isShared && !neededAtStart && slices.Contains(r.Set, key+"="+value)
		})
	}
	return err
}

// storesSettings reports whether the cluster has settings. A new cluster has the feature level of its version, which
// this binary knows only for its own version.
func (r *run) storesSettings() bool {
	switch {
	case r.client != nil:
		return r.cluster.level >= level.Operations
	case r.first.member != nil:
		return false
	case r.Build:
		return r.checkoutVersion == version.Version
	}
	_, packaged, _ := r.release.find(r.first.facts) // loadPackages reports a missing package.
	return packaged == version.Version
}

func (r *run) storeSharedSettings(ctx context.Context) error {
	if len(r.shared) == 0 {
		return nil
	}
	if err := settingsclient.Update(ctx, r.client, r.shared, nil); err != nil {
		return fmt.Errorf("store the cluster's settings: %w", err)
	}
	return nil
}
