package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/internal/userfile"
)

// maxReferences ends cycles, and files that include each other exponentially often.
const maxReferences = 500

// referenceChecker checks the files of include and extends before compose-go reads them, for which the library has no
// hook. It has the library parse each document, so that both see the same paths.
type referenceChecker struct {
	*Project
	name  string
	files int
	found references
}

// scope is what the paths in a file depend on.
type scope struct {
	dir       string
	variables types.Mapping
	// isIncluded and isBase are true for the files of include and of extends.
	isIncluded, isBase bool
	// bases has the files of extends that have been checked with these variables.
	bases map[string]bool
}

func parseOnly(o *loader.Options) {
	o.SkipInclude = true
	o.SkipExtends = true
	o.SkipValidation = true
	o.SkipDefaultValues = true
	o.ResolvePaths = false
}

// checkReferences returns what the library will read for include and extends.
func (l *projectLoader) checkReferences(ctx context.Context) (references, error) {
	c := &referenceChecker{Project: l.project}
	// The library puts the project's name into the variables before it loads the files. Errors recur below.
	details := l.details
	details.Environment = maps.Clone(details.Environment)
	_, _ = loader.LoadModelWithContext(ctx, details, l.configure, parseOnly)
	c.name = details.Environment[consts.ComposeProjectName]
	s := scope{dir: details.WorkingDir, variables: details.Environment, bases: map[string]bool{}}
	for _, file := range details.ConfigFiles {
		if err := c.checkText(ctx, s, file.Filename, file.Content); err != nil {
			return references{}, err
		}
	}
	return c.found, nil
}

func (c *referenceChecker) checkFile(ctx context.Context, s scope, path string) error {
	c.files++
	if c.files > maxReferences {
		return locatedError{fmt.Errorf("%s: include and extends read more than %d files: remove the cycle, or split the project",
			display(path), maxReferences)}
	}
	_, err := userfile.Read(path)                   // It checks the size and the encoding.
	if s.isBase && errors.Is(err, fs.ErrNotExist) { // The library reports a missing file if a service needs it.
		return nil
	}
	if err != nil {
		return locatedError{fmt.Errorf("%w: %s the file, or correct its path", err, c.supply())}
	}
	text, err := os.ReadFile(path) // The library parses the bytes as they are.
	if err != nil {
		return err
	}
	conforming := conform(text)
	c.found.files = append(c.found.files, referencedFile{path: path, original: text, conforming: conforming})
	return c.checkText(ctx, s, path, conforming)
}

// checkText checks each document separately, because a later document can hide a path that the library has read.
func (c *referenceChecker) checkText(ctx context.Context, s scope, path string, text []byte) error {
	documents, err := parse(text, display(path))
	if err != nil {
		return locatedError{err}
	}
	if len(documents) <= 1 {
		return c.checkDocument(ctx, s, path, text)
	}
	for _, document := range documents {
		text, err := yaml.Marshal(document)
		if err != nil {
			return err
		}
		if err := c.checkDocument(ctx, s, path, text); err != nil {
			return err
		}
	}
	return nil
}

func (c *referenceChecker) checkDocument(ctx context.Context, s scope, path string, text []byte) error {
	files := []types.ConfigFile{
		{Filename: path, Content: append([]byte{}, text...)},
		{Filename: path, Content: []byte("x-not-empty: true")},
	}
	details := types.ConfigDetails{WorkingDir: s.dir, Environment: s.variables, ConfigFiles: files}
	model, err := loader.LoadModelWithContext(ctx, details, parseOnly, func(o *loader.Options) {
		o.SetProjectName(c.name, true)
		o.SkipNormalization = true
	})
	if err != nil {
		return err
	}
	if c.InRepository() && (s.isIncluded || s.isBase) { // The library expands ~ in these files.
		if err := c.rejectHomeMounts(model); err != nil {
			return err
		}
	}
	if err := c.checkBases(ctx, s, model); err != nil || s.isBase {
		return err
	}
	var includes []types.IncludeConfig
	if err := loader.Transform(model["include"], &includes); err != nil {
		return err
	}
	for _, include := range includes {
		if err := c.checkInclude(ctx, s, include); err != nil {
			return err
		}
	}
	return nil
}

func (c *referenceChecker) checkBases(ctx context.Context, s scope, model map[string]any) error {
	for _, name := range baseFiles(model) {
		path, err := c.resolve(s.dir, name)
		if err != nil {
			return err
		}
		if s.bases[path] {
			continue
		}
		s.bases[path] = true
		base := scope{dir: filepath.Dir(path), variables: s.variables, isBase: true, bases: s.bases}
		if err := c.checkFile(ctx, base, path); err != nil {
			return err
		}
	}
	return nil
}

func baseFiles(model map[string]any) (names []string) {
	for _, section := range []string{"services", "jobs"} {
		services, _ := model[section].(map[string]any)
		for _, value := range services {
			service, _ := value.(map[string]any)
			extends, _ := service["extends"].(map[string]any)
			if name, ok := extends["file"].(string); ok {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (c *referenceChecker) checkInclude(ctx context.Context, outer scope, include types.IncludeConfig) error {
	if len(include.Path) == 0 {
		return locatedError{errors.New("an entry of include has no path: add one")}
	}
	var paths []string
	for _, name := range include.Path {
		path, err := c.resolve(outer.dir, name)
		if err != nil {
			return err
		}
		paths = append(paths, path)
	}
	inner, err := c.scopeOf(outer, include)
	if err != nil {
		return err
	}
	for _, path := range paths {
		if err := c.checkFile(ctx, inner, path); err != nil {
			return err
		}
	}
	return nil
}

func (c *referenceChecker) scopeOf(outer scope, include types.IncludeConfig) (scope, error) {
	dir, err := c.resolve(outer.dir, cmp.Or(include.ProjectDirectory, filepath.Join(include.Path[0], "..")))
	if err != nil {
		return scope{}, err
	}
	envDir := dir
	if len(include.EnvFile) > 0 {
		envDir = outer.dir
	}
	envFiles, err := c.envFiles(envDir, include.EnvFile)
	if err != nil {
		return scope{}, err
	}
	// The library's errors would quote the files.
	if err := readEnvFiles(&cli.ProjectOptions{EnvFiles: envFiles, Environment: outer.variables.Clone()}); err != nil {
		return scope{}, locatedError{err}
	}
	added, err := dotenv.GetEnvFromFile(outer.variables, envFiles)
	if err != nil {
		return scope{}, locatedError{fmt.Errorf("an env file of %s is unreadable: save it as UTF-8", include.Path[0])}
	}
	c.found.envFiles = append(c.found.envFiles, envFiles...)
	c.found.directories = append(c.found.directories, dir)
	return scope{dir: dir, variables: outer.variables.Clone().Merge(added), isIncluded: true, bases: map[string]bool{}}, nil
}

// rejectHomeMounts rejects the mounts of a home directory, which a repository does not have.
func (p *Project) rejectHomeMounts(model any) error {
	children, _ := model.([]any)
	if node, ok := model.(map[string]any); ok {
		source, _ := node["source"].(string)
		if node["type"] != types.VolumeTypeBind {
			source, _ = node["device"].(string)
		}
		if strings.HasPrefix(source, "~") {
			return locatedError{fmt.Errorf("%s is outside %s: mount a named volume, or a relative path", source, p.place())}
		}
		for _, key := range slices.Sorted(maps.Keys(node)) {
			children = append(children, node[key])
		}
	}
	for _, child := range children {
		if err := p.rejectHomeMounts(child); err != nil {
			return err
		}
	}
	return nil
}
