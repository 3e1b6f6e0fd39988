package project

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// references is what compose-go reads from the disk for include and extends. The library has no hook for that content,
// so a file that conform changes must be on the disk in its changed form.
type references struct {
	files                 []referencedFile
	envFiles, directories []string
}

type referencedFile struct {
	path                 string
	original, conforming []byte
}

func (f referencedFile) deviates() bool { return !bytes.Equal(f.original, f.conforming) }

// modelOfCheckout rewrites the deviating files in place, because a checkout is private and its process may be confined
// to it. It then restores the files, because a service may mount them.
func (l *projectLoader) modelOfCheckout(ctx context.Context) (model map[string]any, err error) {
	found, err := l.checkReferences(ctx)
	if err != nil {
		return nil, err
	}
	for _, file := range found.files {
		if !file.deviates() {
			continue
		}
		defer func() { err = errors.Join(err, os.WriteFile(file.path, file.original, 0)) }()
		if err := os.WriteFile(file.path, file.conforming, 0); err != nil { // The file keeps its mode.
			return nil, err
		}
	}
	return l.merge(ctx, l.details.WorkingDir)
}

// modelOfLocalFiles never writes to the user's files. If the library rejects one, it reads temporary copies instead.
func (l *projectLoader) modelOfLocalFiles(ctx context.Context) (map[string]any, error) {
	model, rejection := l.merge(ctx, l.details.WorkingDir)
	if rejection == nil {
		return model, nil
	}
	found, err := l.checkReferences(ctx)
	if err != nil || !slices.ContainsFunc(found.files, referencedFile.deviates) {
		return nil, rejection
	}
	root, err := os.MkdirTemp("", "muster-compose-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(root)
	if err := found.copyTo(root); err != nil {
		return nil, err
	}
	l.project.copies = root
	model, err = l.merge(ctx, below(root, l.details.WorkingDir))
	if err != nil {
		return nil, copyError{error: err, root: root}
	}
	return model, nil
}

// copyTo keeps the files' relative positions, so that the paths in the merged model are those of the originals.
func (r references) copyTo(root string) error {
	files := slices.Clone(r.files)
	for _, path := range r.envFiles {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files = append(files, referencedFile{path: path, conforming: text})
	}
	var errs []error
	for _, dir := range r.directories {
		errs = append(errs, os.MkdirAll(below(root, dir), 0o700))
	}
	for _, file := range files {
		path := below(root, file.path)
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o700))
		errs = append(errs, os.WriteFile(path, file.conforming, 0o600))
	}
	return errors.Join(errs...)
}

func below(root, path string) string {
	return filepath.Join(root, strings.TrimPrefix(path, filepath.VolumeName(path)))
}

// copyError names the original files in an error about their copies.
type copyError struct {
	error
	root string
}

func (e copyError) Error() string { return strings.ReplaceAll(e.error.Error(), e.root, "") }
func (e copyError) Unwrap() error { return e.error }
