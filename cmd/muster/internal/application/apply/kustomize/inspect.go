package kustomize

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/provider"
	"sigs.k8s.io/kustomize/api/resmap"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

var errHelm = errors.New("helmCharts is not supported: render the chart with `helm template`, and list the result in resources")

func (g *guardedFiles) readKustomization(path string) (*types.Kustomization, error) {
	content, err := g.ReadFile(path)
	if err != nil {
		return nil, err
	}
	k := &types.Kustomization{}
	if err := k.Unmarshal(content); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	k.FixKustomization() // Moves the values of deprecated fields.
	return k, nil
}

// inspectKustomization rejects what Build does not support. Kustomize has no option that disables the network, so URLs
// must be found before it sees them.
func (g *guardedFiles) inspectKustomization(path string) error {
	k, err := g.readKustomization(path)
	if err != nil {
		return err
	}
	if len(k.HelmCharts) > 0 {
		return fmt.Errorf("%s: %w", path, errHelm)
	}
	if g.check == nil {
		return nil
	}
	if err := rejectRemote(k); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, entry := range pluginsOf(k) {
		inline, err := parseResources([]byte(entry))
		if err == nil {
			err = inspectPlugins(inline)
		} else {
			err = g.inspectPluginPath(filepath.Dir(path), entry, nil)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

// inspectPluginPath inspects a file or a directory that configures generators, transformers or validators.
func (g *guardedFiles) inspectPluginPath(base, path string, parents []filesys.ConfirmedDir) error {
	if !filepath.IsAbs(path) {
		path = filepath.Join(base, path)
	}
	dir, name, err := g.resolve(path)
	if err != nil {
		return err
	}
	if name == "" {
		return g.inspectPluginDirectory(dir, parents)
	}
	content, err := g.ReadFile(dir.Join(name))
	if err != nil {
		return err
	}
	plugins, err := parseResources(content)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return inspectPlugins(plugins)
}

// inspectPluginDirectory accepts only a list of resources, because a patch could put a URL into a configuration.
func (g *guardedFiles) inspectPluginDirectory(dir filesys.ConfirmedDir, parents []filesys.ConfirmedDir) error {
	if slices.Contains(parents, dir) {
		return fmt.Errorf("%s includes itself", dir)
	}
	for _, name := range FileNames() {
		path := dir.Join(name)
		if _, _, err := g.resolve(path); err != nil {
			continue // The file is missing, or its rejection is recorded.
		}
		k, err := g.readKustomization(path)
		if err != nil {
			return err
		}
		if !reflect.DeepEqual(k, &types.Kustomization{TypeMeta: k.TypeMeta, MetaData: k.MetaData, Resources: k.Resources}) {
			return fmt.Errorf("%s configures generators or transformers, so it may only list resources: remove its other fields", path)
		}
		if err := rejectRemote(k); err != nil {
			return err
		}
		for _, entry := range k.Resources {
			if err := g.inspectPluginPath(dir.String(), entry, append(parents, dir)); err != nil {
				return err
			}
		}
	}
	return nil
}

func parseResources(text []byte) (resmap.ResMap, error) {
	return resmap.NewFactory(provider.NewDepProvider().GetResourceFactory()).NewResMapFromBytes(text)
}

func inspectPlugins(plugins resmap.ResMap) error {
	for _, plugin := range plugins.Resources() {
		if plugin.GetApiVersion() != konfig.BuiltinPluginApiVersion {
			return fmt.Errorf("the plugin %s is not supported: run it yourself, and list its output in resources", plugin.GetKind())
		}
		if plugin.GetKind() == "HelmChartInflationGenerator" {
			return errHelm
		}
		config, err := plugin.AsYAML()
		if err != nil {
			return err
		}
		if err := rejectRemoteInPlugin(config); err != nil {
			return fmt.Errorf("%s %s: %w", plugin.GetKind(), plugin.GetName(), err)
		}
	}
	return nil
}
