// Package project loads a Compose project as Docker Compose does, and finds the file and line of each setting.
package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/internal/userfile"
)

// ErrNotFound means that no Compose file was named or found.
var ErrNotFound = errors.New("no compose.yaml or docker-compose.yml in this directory or its parents: name the file with --file")

// Options are Docker Compose's global flags. Each is optional.
type Options struct {
	Files, EnvFiles, Profiles []string
	Name, Directory           string
	// Services are enabled whatever their profiles. The other services stay in the project.
	Services []string
	// Stdin has the content of the file "-".
	Stdin io.Reader
	// Repository needs an absolute Directory, to which Files are then relative.
	Repository *Repository
}

// Project is a valid Compose project, with absolute paths and with the variables of its env files.
type Project struct {
	*types.Project
	Warnings []string
	// Unset has the variables that are used without a value or a default, sorted.
	Unset []string
	// Local has the sources of the bind mounts that mean the client's files: paths that are relative, or begin with ~ or
	// $PWD. The value is the path's short form, which is the same on every client. Other sources are paths on a node.
	Local map[string]string
	// Supplied has the services that get all of the repository's variables through env_file, sorted.
	Supplied []string

	// interpolated has the variables that the Compose files use.
	interpolated map[string]string
	// decrypted has the encrypted values of the Compose files and the env files.
	decrypted  []string
	sources    *sources
	repository *Repository
	// copies is the directory of modelOfLocalFiles, which messages omit from paths. It is usually empty.
	copies string
}

// Load reads a project. If the files are not valid Compose, each line of the error has one mistake.
func Load(ctx context.Context, options Options) (*Project, error) {
	p := newProject()
	release := p.captureLibrary()
	defer release()
	l, err := p.newLoader(options)
	if err != nil {
		return nil, err
	}
	p.Project, err = l.load(ctx, nil)
	if err != nil {
		return nil, l.explain(ctx, err)
	}
	for _, file := range l.details.ConfigFiles {
		p.ComposeFiles = append(p.ComposeFiles, file.Filename)
	}
	slices.Sort(p.Unset)
	p.Unset = slices.Compact(p.Unset)
	if p.InRepository() && p.repository.Decrypted != nil {
		p.decrypted = p.repository.Decrypted()
	}
	p.hideUnsetInSecrets()
	p.joinUnsetWarnings()
	slices.Sort(p.Warnings)
	p.Warnings = slices.Compact(p.Warnings)
	return p, nil
}

func newProject() *Project {
	return &Project{Local: map[string]string{}, interpolated: map[string]string{}}
}

// newLoader finds and reads the files.
func (p *Project) newLoader(options Options) (*projectLoader, error) {
	p.repository = options.Repository
	found, err := p.discover(options)
	if err != nil {
		return nil, err
	}
	details, err := p.read(found, options.Stdin)
	if err != nil {
		return nil, err
	}
	configure := func(o *loader.Options) {
		explicit := cmp.Or(options.Name, details.Environment[consts.ComposeProjectName])
		fromDirectory := loader.NormalizeProjectName(filepath.Base(details.WorkingDir))
		if p.InRepository() {
			fromDirectory = loader.NormalizeProjectName(p.repository.Name)
		}
		o.SetProjectName(cmp.Or(explicit, fromDirectory), explicit != "")
		o.Profiles = orList(options.Profiles, details.Environment[consts.ComposeProfiles])
	}
	return &projectLoader{project: p, details: details, configure: configure, services: options.Services}, nil
}

// orList returns list, or else the items of a comma-separated variable.
func orList(list []string, variable string) []string {
	if len(list) > 0 {
		return list
	}
	return strings.Fields(strings.ReplaceAll(variable, ",", " "))
}

// discover finds the files and the variables. The env file of the current directory can name the Compose files, and the
// env file alongside those files is read next.
func (p *Project) discover(options Options) (*cli.ProjectOptions, error) {
	if p.InRepository() {
		return p.discoverInRepository(options)
	}
	envFiles := cli.WithEnvFiles(orList(options.EnvFiles, os.Getenv("COMPOSE_ENV_FILES"))...)
	found, err := cli.NewProjectOptions(slices.Clone(options.Files),
		cli.WithWorkingDirectory(options.Directory),
		cli.WithOsEnv,
		withPWD,
		envFiles,
		readEnvFiles,
		cli.WithConfigFileEnv,
		cli.WithDefaultConfigPath,
		envFiles,
		readEnvFiles,
		cli.WithName(options.Name),
	)
	if err == nil && len(found.ConfigPaths) == 0 {
		return nil, ErrNotFound
	}
	return found, err
}

func withPWD(o *cli.ProjectOptions) (err error) {
	if _, isSet := o.Environment["PWD"]; !isSet {
		o.Environment["PWD"], err = os.Getwd()
	}
	return err
}

// read reads the Compose files, and reports their syntax errors.
func (p *Project) read(found *cli.ProjectOptions, stdin io.Reader) (details types.ConfigDetails, err error) {
	details.WorkingDir, err = found.GetWorkingDir()
	if err != nil {
		return details, err
	}
	details.Environment = found.Environment
	p.sources = &sources{check: p.Check, variables: found.Environment, files: map[string]*source{}}
	var errs []error
	for i, name := range found.ConfigPaths {
		path, text, err := readFile(name, stdin)
		found.ConfigPaths[i] = path
		if err == nil {
			err = p.sources.add(path, text, details.WorkingDir)
		}
		errs = append(errs, err)
		file := types.ConfigFile{Filename: path, Content: append([]byte{}, conform(text)...)} // It must not be nil.
		details.ConfigFiles = append(details.ConfigFiles, file)
	}
	return details, errors.Join(errs...)
}

// readFile returns a Compose file's absolute path, or "-" for standard input, and its text.
func readFile(name string, stdin io.Reader) (path string, text []byte, err error) {
	if name == "-" {
		text, err = readStdin(stdin)
		return name, text, err
	}
	path, err = filepath.Abs(name)
	if err != nil {
		return path, nil, err
	}
	text, err = userfile.Read(display(path))
	return path, text, err
}

func readStdin(stdin io.Reader) ([]byte, error) {
	if stdin == nil {
		stdin = os.Stdin
	}
	raw, err := io.ReadAll(io.LimitReader(stdin, userfile.MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > userfile.MaxSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", display("-"), userfile.MaxSize>>20)
	}
	return userfile.Decode(raw, display("-"))
}

// display returns a file's name for messages.
func display(path string) string {
	if path == "-" {
		return "standard input"
	}
	current, _ := os.Getwd() // Without it, Rel fails.
	if relative, err := filepath.Rel(current, path); err == nil && len(relative) < len(path) {
		return relative
	}
	return path
}
