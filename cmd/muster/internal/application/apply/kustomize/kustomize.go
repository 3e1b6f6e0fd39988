// Package kustomize renders kustomizations with the library and the options of `kubectl kustomize`.
package kustomize

import (
	"fmt"
	"path/filepath"
	"sync"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/kustomize/kyaml/openapi"
	"sigs.k8s.io/kustomize/kyaml/openapi/kubernetesapi"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// FileNames returns the names of the file that makes its directory a kustomization.
func FileNames() []string { return konfig.RecognizedKustomizationFileNames() }

// Build returns the objects of the kustomization in a directory. It runs neither plugins nor Helm.
//
// If check is not nil, it must accept every path, URLs are rejected, and a manifest.Budget limits the input. Patches can
// still multiply that input, and Build cannot be cancelled, so render untrusted files in a process with limits.
func Build(dir string, check func(path string) error) ([]manifest.Manifest, error) {
	root := dir
	if check != nil {
		var err error
		root, err = filepath.Abs(dir) // Kustomize takes some relative paths for Git URLs.
		if err != nil {
			return nil, err
		}
	}
	guard := &guardedFiles{FileSystem: filesys.MakeFsOnDisk(), check: check}
	text, err := render(guard, root)
	if guard.rejection != nil {
		return nil, guard.rejection
	}
	if err != nil {
		return nil, fmt.Errorf("render the kustomization in %s: %w", dir, err)
	}
	manifests, err := manifest.Source{}.Parse(text, "output of the kustomization in "+dir)
	for i := range manifests {
		manifests[i].From = "kustomization in " + dir
		if err := manifests[i].RejectEncryptedFiles(); err != nil {
			return nil, err
		}
	}
	return manifests, err
}

// schemaLock guards the OpenAPI schema, which Kustomize keeps in global variables.
var schemaLock sync.Mutex

func render(files filesys.FileSystem, dir string) (text []byte, err error) {
	schemaLock.Lock()
	defer schemaLock.Unlock()
	defer func() {
		cause := recover() // Kustomize panics on some invalid input.
		if cause != nil {
			err = fmt.Errorf("invalid input: %v", cause)
		}
	}()
	if openapi.GetSchemaVersion() != kubernetesapi.DefaultOpenAPI { // The previous kustomization had its own schema.
		openapi.ResetOpenAPI()
	}
	options := krusty.MakeDefaultOptions()
	options.Reorder = krusty.ReorderOptionUnspecified
	objects, err := krusty.MakeKustomizer(options).Run(files, dir)
	if err != nil {
		return nil, err
	}
	return objects.AsYaml()
}
