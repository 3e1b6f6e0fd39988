package kustomize

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"

	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/userfile"
)

// guardedFiles checks what Kustomize reads. Kustomize passes each path to CleanedAbs, and then the result to ReadFile.
type guardedFiles struct {
	filesys.FileSystem
	check  func(path string) error // nil if the files are trusted
	budget manifest.Budget
	// rejection is the first reason to stop. Kustomize discards some errors, and flattens the others to text.
	rejection error
}

// CleanedAbs resolves a path. Kustomization files are inspected here, because a symlink hides their name from ReadFile.
func (g *guardedFiles) CleanedAbs(path string) (filesys.ConfirmedDir, string, error) {
	dir, name, err := g.resolve(path)
	if err == nil && name != "" && slices.Contains(FileNames(), filepath.Base(path)) {
		err = g.reject(g.inspectKustomization(path))
	}
	return dir, name, err
}

// ReadFile converts manifests in UTF-16, of which Kustomize would silently keep only the first document.
func (g *guardedFiles) ReadFile(path string) ([]byte, error) {
	content, err := g.read(path)
	if recoverykey.In(content) {
		return nil, g.reject(&recoverykey.Error{Path: path})
	}
	isWide := bytes.IndexByte(content, 0) >= 0
	if err != nil || !isWide || !manifest.HasExtension(path) || !bytes.Contains(bytes.ReplaceAll(content, []byte{0}, nil), []byte("apiVersion")) {
		return content, err
	}
	content, err = userfile.Decode(content, path)
	return content, g.reject(err)
}

func (g *guardedFiles) read(path string) ([]byte, error) {
	if g.check == nil {
		return g.FileSystem.ReadFile(path)
	}
	if err := g.reject(g.check(path)); err != nil {
		return nil, err
	}
	content, err := g.budget.ReadFile(path)
	return content, g.reject(err)
}

func (g *guardedFiles) resolve(path string) (filesys.ConfirmedDir, string, error) {
	if g.check != nil {
		// Kustomize removes ".." before it follows symlinks.
		if err := g.reject(g.check(filepath.Clean(path))); err != nil {
			return "", "", err
		}
	}
	return g.FileSystem.CleanedAbs(path)
}

// reject records err, which may be nil, and returns the first rejection.
func (g *guardedFiles) reject(err error) error {
	g.rejection = cmp.Or(g.rejection, err)
	return g.rejection
}
