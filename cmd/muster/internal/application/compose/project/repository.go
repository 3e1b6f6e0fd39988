package project

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/types"
)

// Repository confines a project to a checkout. The project then depends on neither the process's environment nor its
// working directory. The checkout must be a private copy, because Load may rewrite a file until it returns.
type Repository struct {
	// Check rejects a path that the project may not read.
	Check func(path string) error
	// Variables take the place of the shell's.
	Variables map[string]string
	// OwnVariables is true if Variables were supplied for this project, and so can stand for any missing env file.
	OwnVariables bool
	// Decrypted, if set, returns the encrypted values of the files that have passed Check.
	Decrypted func() []string
	// Name takes the place of the directory's name.
	Name string
	// Pasted is true if the files come from the dashboard's form, and not from Git.
	Pasted bool
	// Missing, if set, receives each use of a variable without a value, also if Load fails.
	Missing func(name string, required bool)
}

// InRepository reports whether the project is confined to a Repository.
func (p *Project) InRepository() bool { return p.repository != nil }

// FromGit reports whether the project's user can only commit, or change the flags of a Git source.
func (p *Project) FromGit() bool { return p.InRepository() && !p.repository.Pasted }

// Wording chooses between the texts for a Git source and for pasted files.
func (p *Project) Wording(git, pasted string) string {
	if p.FromGit() {
		return git
	}
	return pasted
}

// place names the Repository in messages, and supply is the verb for adding a file to it.
func (p *Project) place() string  { return p.Wording("the repository", "the project") }
func (p *Project) supply() string { return p.Wording("commit", "add") }

func (p *Project) noteMissing(name string, required bool) {
	if p.InRepository() && p.repository.Missing != nil {
		p.repository.Missing(name, required)
	}
}

// Check rejects a path that the project may not read.
func (p *Project) Check(path string) error {
	if !p.InRepository() {
		return nil
	}
	if path != filepath.Clean(path) { // After a symlink, .. has another meaning for the kernel.
		return locatedError{fmt.Errorf("%s is not in %s: use a relative path", path, p.place())}
	}
	if err := p.repository.Check(path); err != nil {
		return locatedError{err}
	}
	return nil
}

// VariableOrigins says where the user can set a variable.
func (p *Project) VariableOrigins() string {
	if p.InRepository() {
		return p.Wording("in .env or with `muster git add --env-file`", "in the project's variables")
	}
	return "in .env or in the shell"
}

// ParseVariables reads the content of an env file. Its errors quote no value.
func ParseVariables(name string, content []byte) (map[string]string, error) {
	release := newProject().captureLibrary()
	defer release()
	variables := map[string]string{}
	err := parseEnvFile(bytes.NewReader(content), name, variables, types.Mapping{}.Resolve)
	return variables, err
}

// DefaultFiles returns the names of a directory's Compose file and its override file, or nil. It follows no symlink.
func DefaultFiles(dir string) (names []string) {
	exists := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	for _, candidates := range [][]string{cli.DefaultFileNames, cli.DefaultOverrideFileNames} {
		i := slices.IndexFunc(candidates, exists)
		if i < 0 {
			break
		}
		names = append(names, candidates[i])
	}
	return names
}

// RelativeTo makes the paths in a message relative to a directory.
func RelativeTo(root, message string) string {
	const separator = string(filepath.Separator)
	prefixes := []string{root + separator, ""}
	if short := display(root); filepath.Base(short) == filepath.Base(root) {
		prefixes = append(prefixes, short+separator, "")
	}
	if parent := filepath.Dir(root); strings.Count(parent, separator) > 1 {
		prefixes = append(prefixes, parent+separator, ".."+separator)
	}
	return strings.NewReplacer(prefixes...).Replace(message)
}

// discoverInRepository is discover for a command in options.Directory, but ignores that directory's parents.
func (p *Project) discoverInRepository(options Options) (*cli.ProjectOptions, error) {
	found := &cli.ProjectOptions{Environment: types.Mapping{"PWD": "."}.Merge(p.repository.Variables)}
	if err := p.readDotEnv(found, options.Directory); err != nil {
		return nil, err
	}
	names := options.Files
	if listed := found.Environment[consts.ComposeFilePath]; len(names) == 0 && listed != "" {
		names = strings.Split(listed, cmp.Or(found.Environment[consts.ComposePathSeparator], ":"))
	}
	if len(names) == 0 {
		names = DefaultFiles(options.Directory)
	}
	if len(names) == 0 {
		return nil, errors.New("the directory has no compose.yaml: commit one, or name the file with `muster git add --compose-file`")
	}
	for _, name := range names {
		path, err := p.resolve(options.Directory, name)
		if err != nil {
			return nil, err
		}
		if _, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("%s does not exist: %s the file, or correct COMPOSE_FILE%s",
				path, p.supply(), p.Wording(" or `muster git add --compose-file`", ""))
		}
		found.ConfigPaths = append(found.ConfigPaths, path)
	}
	found.WorkingDir = filepath.Dir(found.ConfigPaths[0])
	if err := p.readDotEnv(found, found.WorkingDir); err != nil {
		return nil, err
	}
	return found, p.readStackEnv(found)
}

// readDotEnv adds the variables of a directory's .env, or else of the files in COMPOSE_ENV_FILES.
func (p *Project) readDotEnv(into *cli.ProjectOptions, dir string) (err error) {
	names := orList(nil, p.repository.Variables["COMPOSE_ENV_FILES"])
	if len(names) > 0 && len(into.EnvFiles) > 0 {
		return nil
	}
	into.EnvFiles, err = p.envFiles(dir, names)
	if err != nil {
		return err
	}
	// One list serves all targets of a source, and a target may lack some of its files.
	if existing := slices.DeleteFunc(slices.Clone(into.EnvFiles), isMissing); len(existing) > 0 {
		into.EnvFiles = existing
	}
	return readEnvFiles(into)
}

// envFiles returns the paths of the named env files, or else that of .env if it exists.
func (p *Project) envFiles(dir string, names []string) (paths []string, _ error) {
	if len(names) == 0 {
		path, err := p.resolve(dir, ".env")
		if err != nil {
			return nil, err
		}
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return []string{path}, nil
		}
	}
	for _, name := range names {
		if name == "/dev/null" {
			continue
		}
		path, err := p.resolve(dir, name)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// resolve returns the checked path of a name that is relative to dir.
func (p *Project) resolve(dir, name string) (string, error) {
	isRemote := strings.Contains(name, "://") || strings.HasPrefix(name, "git@")
	if isRemote { // The URL may have a password.
		return "", locatedError{fmt.Errorf("remote files are not supported in include and extends: %s a copy of the file", p.supply())}
	}
	if filepath.IsAbs(name) || strings.HasPrefix(name, "~") {
		return "", locatedError{fmt.Errorf("%s is outside %s: %s the file, and use a relative path", name, p.place(), p.supply())}
	}
	path := filepath.Join(dir, name)
	return path, p.Check(path)
}

// resolveServiceFiles reads the env files and label files of the enabled services.
func (p *Project) resolveServiceFiles(loaded *types.Project) (*types.Project, error) {
	for _, name := range loaded.ServiceNames() {
		service := loaded.Services[name]
		specs := []types.ContainerSpec{service.ContainerSpec}
		for _, hook := range service.PreStart {
			specs = append(specs, hook.ContainerSpec)
		}
		for _, spec := range specs {
			if err := p.checkServiceFiles(spec); err != nil {
				return nil, fmt.Errorf("service %s: %w", name, err)
			}
		}
	}
	loaded, err := loaded.WithServicesEnvironmentResolved(false)
	if err != nil {
		return nil, err
	}
	return loaded.WithServicesLabelsResolved(false)
}

func (p *Project) checkServiceFiles(spec types.ContainerSpec) error {
	var errs []error
	for _, file := range spec.EnvFiles {
		errs = append(errs, p.Check(file.Path))
	}
	for _, path := range spec.LabelFiles {
		errs = append(errs, p.Check(path))
	}
	return errors.Join(errs...)
}

// IsRejection reports whether an error is from Check, and so has the path and advice.
func IsRejection(err error) bool {
	_, ok := errors.AsType[locatedError](err)
	return ok
}
