package projecttask

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

const (
	maxFiles      = 100
	maxPathLength = 200
)

// Unpack writes the files of a Compose project into an empty directory. It creates no symlinks.
func Unpack(dir string, input *projectv1.ComposeInput) error {
	if len(input.GetFiles()) > maxFiles {
		return fmt.Errorf("the project has more than %d files: deploy it from Git, or with `muster compose up`", maxFiles)
	}
	files := map[string]string{"compose.yaml": input.GetFile()}
	if input.GetEnvFile() != "" {
		files[".env"] = input.GetEnvFile()
	}
	for name, text := range input.GetFiles() {
		if !filepath.IsLocal(name) || len(name) > maxPathLength {
			return fmt.Errorf("file %.80q: use a short path within the project, such as config/app.conf", name)
		}
		if _, exists := files[filepath.Clean(name)]; exists {
			return fmt.Errorf("file %q: the project already has a file with that path", name)
		}
		files[filepath.Clean(name)] = text
	}
	for name, text := range files {
		if recoverykey.In([]byte(text)) {
			return fmt.Errorf("file %q has a cluster's recovery key, which opens every backup: remove it", name)
		}
		if err := writeFile(filepath.Join(dir, name), text); err != nil {
			return fmt.Errorf("store file %q: %w", name, errors.Unwrap(err))
		}
	}
	// A service with "env_file: .env" needs the file, even if the project has no variables.
	dotEnv := filepath.Join(dir, ".env")
	if _, err := os.Stat(dotEnv); err != nil {
		return writeFile(dotEnv, "")
	}
	return nil
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if strings.HasPrefix(text, "#!") {
		mode = 0o755
	}
	return os.WriteFile(path, []byte(text), mode)
}

// checkPath can be lexical, because the directory has no symlinks.
func (t *task) checkPath(path string) error {
	if path == t.Dir || strings.HasPrefix(path, t.Dir+string(filepath.Separator)) {
		return nil
	}
	return fmt.Errorf("%s is outside the project: use a named volume, or add the file and use a relative path", path)
}

// load reads the unpacked project, and describes it in the result.
func (t *task) load(ctx context.Context, name string, input *projectv1.ComposeInput) (*project.Project, error) {
	required := map[string]bool{}
	unnamed := filepath.Base(t.Dir)
	repository := &project.Repository{
		Check:     t.checkPath,
		Variables: input.GetVariables(),
		Name:      unnamed,
		Pasted:    true,
		Missing:   func(name string, isRequired bool) { required[name] = required[name] || isRequired },
	}
	options := project.Options{Name: name, Directory: t.Dir, Profiles: input.GetFlags().GetProfiles(), Repository: repository}
	loaded, err := project.Load(ctx, options)
	for _, name := range slices.Sorted(maps.Keys(required)) {
		t.result.MissingVariables = append(t.result.MissingVariables, &projectv1.Variable{Name: name, Required: required[name]})
	}
	if err != nil {
		return nil, err
	}
	t.result.Services = loaded.ServiceNames()
	t.result.Profiles = loaded.AllServices().GetProfiles()
	slices.Sort(t.result.Profiles)
	if loaded.Name == unnamed {
		return nil, errors.New("the project has no name: enter one, or add the key name to the file")
	}
	return loaded, nil
}
