package kustomize

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/yaml"
)

// remoteFile matches the paths that Kustomize downloads, and remoteBase also those that it clones.
var (
	remoteFile = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^https?:`) })
	remoteBase = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(https?:|[a-z]+://|git::|github\.com[/:]|[a-z][a-z0-9-]*@[^/:]*[/:])`)
	})
)

func pluginsOf(k *types.Kustomization) []string {
	return slices.Concat(k.Generators, k.Transformers, k.Validators)
}

// rejectRemote returns an error if Kustomize would use the network for a field of a kustomization.
func rejectRemote(k *types.Kustomization) error {
	bases := map[string][]string{
		"resources":    k.Resources,
		"components":   k.Components,
		"generators":   k.Generators,
		"transformers": k.Transformers,
		"validators":   k.Validators,
	}
	if err := rejectMatches(remoteBase(), bases); err != nil {
		return err
	}
	files := map[string][]string{"crds": k.Crds, "configurations": k.Configurations, "openapi": {k.OpenAPI["path"]}}
	for _, patch := range slices.Concat(k.Patches, k.PatchesJson6902) { //nolint:staticcheck // Kustomize still reads the field.
		files["patches"] = append(files["patches"], patch.Path)
	}
	for _, patch := range k.PatchesStrategicMerge { //nolint:staticcheck // Kustomize still reads the field.
		files["patches"] = append(files["patches"], string(patch))
	}
	for _, replacement := range k.Replacements {
		files["replacements"] = append(files["replacements"], replacement.Path)
	}
	for _, generator := range k.ConfigMapGenerator {
		files["configMapGenerator"] = append(files["configMapGenerator"], generatorFiles(generator.KvPairSources)...)
	}
	for _, generator := range k.SecretGenerator {
		files["secretGenerator"] = append(files["secretGenerator"], generatorFiles(generator.KvPairSources)...)
	}
	return rejectMatches(remoteFile(), files)
}

// rejectRemoteInPlugin is rejectRemote for the configuration of a built-in generator or transformer.
func rejectRemoteInPlugin(config []byte) error {
	var plugin struct {
		types.KvPairSources
		Path, TargetFilePath string
		Paths                []string
		Replacements         []struct{ Path string }
	}
	if err := yaml.Unmarshal(config, &plugin); err != nil {
		return err
	}
	files := slices.Concat(plugin.Paths, generatorFiles(plugin.KvPairSources), []string{plugin.Path, plugin.TargetFilePath})
	for _, replacement := range plugin.Replacements {
		files = append(files, replacement.Path)
	}
	return rejectMatches(remoteFile(), map[string][]string{"its configuration": files})
}

func generatorFiles(sources types.KvPairSources) []string {
	files := append([]string{sources.EnvSource}, sources.EnvSources...)
	for _, source := range sources.FileSources { // [KEY=]PATH
		files = append(files, strings.SplitN(source, "=", 2)...)
	}
	return files
}

// rejectMatches names the field and not the URL, which may contain a token.
func rejectMatches(remote *regexp.Regexp, fields map[string][]string) error {
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		for _, path := range fields[field] {
			if remote.MatchString(strings.ToLower(path)) {
				return fmt.Errorf("%s has a URL, but remote files and bases are not supported: "+
					"copy them into the repository, for example with `kustomize localize`", field)
			}
		}
	}
	return nil
}
