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
	if !r.repairs || r.settingsLevel() < level.Floor {
		return nil
	}
	r.shared, err = sharedSettings(r.Set)
	r.shared = r.shared.At(r.settingsLevel())
	for _, m := range r.machines {
		maps.DeleteFunc(m.Settings, func(key, value string) bool {
			_, isShared := r.shared[key]
			// The first machine creates the default StorageClass and its pod network before the cluster can store a setting.
			skipsStorage := key == "disable" && strings.Contains(value, settings.LocalStorage)
			neededAtStart := r.client == nil && (skipsStorage || key == settings.Overlay)
			return isShared && !neededAtStart && slices.Contains(r.Set, key+"="+value)
		})
	}
	return err
}

// settingsLevel returns the cluster's feature level, or 0 if that is unknown. A new cluster has the feature level of its
// version, which this binary knows only for its own version.
func (r *run) settingsLevel() uint32 {
	if r.client != nil {
		return r.cluster.level
	}
	installed := r.checkoutVersion
	if !r.Build {
		_, installed, _ = r.release.find(r.first.facts) // loadPackages reports a missing package.
	}
	if r.first.member != nil || installed != version.Version {
		return 0
	}
	return level.Max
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
