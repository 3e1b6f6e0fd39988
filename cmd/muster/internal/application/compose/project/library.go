package project

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/paths"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

// libraryGlobals guards compose-go's logger and its parsers of env files.
var libraryGlobals sync.Mutex

// captureLibrary turns compose-go's log into the project's warnings, until release is called.
func (p *Project) captureLibrary() (release func()) {
	libraryGlobals.Lock()
	dotenv.RegisterFormat(checkedFormat, parseEnvFile)
	dotenv.RegisterFormat("raw", parseRawEnvFile)
	dotenv.RegisterFormat(suppliedFormat, p.parseSupplied)
	logger := logrus.StandardLogger()
	output := logger.Out
	hooks := logger.ReplaceHooks(logrus.LevelHooks{logrus.WarnLevel: {warningHook{p}}})
	logger.SetOutput(io.Discard)
	return func() {
		logger.SetOutput(output)
		logger.ReplaceHooks(hooks)
		libraryGlobals.Unlock()
	}
}

type warningHook struct{ project *Project }

// Levels implements logrus.Hook.
func (warningHook) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

var unsetVariable = regexp.MustCompile(`^The "(.*)" variable is not set.*`)

// Fire implements logrus.Hook.
func (h warningHook) Fire(entry *logrus.Entry) error {
	message := strings.ReplaceAll(entry.Message, h.project.copies, "")
	if found := unsetVariable.FindStringSubmatch(message); found != nil {
		h.project.Unset = append(h.project.Unset, found[1])
		h.project.noteMissing(found[1], false)
		message = h.project.unsetWarning(found[1])
	}
	if file, _, obsolete := strings.Cut(message, ": the attribute `version` is obsolete"); obsolete {
		message = display(file) + ": version has no effect; you can remove it"
	}
	h.project.Warnings = append(h.project.Warnings, message)
	return nil
}

func (p *Project) unsetWarning(names ...string) string {
	origins := "in .env"
	if p.InRepository() {
		origins = p.VariableOrigins()
	}
	if len(names) == 1 {
		return "the variable " + names[0] + " is not set, so its value is empty; set it " + origins
	}
	return "the variables " + strings.Join(names, ", ") + " are not set, so their values are empty; set them " + origins
}

// joinUnsetWarnings replaces the warnings about unset variables with one warning.
func (p *Project) joinUnsetWarnings() {
	for _, name := range p.Unset {
		p.Warnings = slices.DeleteFunc(p.Warnings, func(warning string) bool { return warning == p.unsetWarning(name) })
	}
	if len(p.Unset) > 0 {
		p.Warnings = append(p.Warnings, p.unsetWarning(p.Unset...))
	}
}

// projectLoader runs compose-go's loader.
type projectLoader struct {
	project   *Project
	details   types.ConfigDetails
	configure func(*loader.Options)
	services  []string
	// fromPWD has the values that began with $PWD.
	fromPWD []string
}

// recoverAsError reports a panic of compose-go, which asserts the types of some values before it validates them.
func recoverAsError(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("a value has the wrong type: %v", cause)
	}
}

// model returns the merged files. Their paths are still relative.
func (l *projectLoader) model(ctx context.Context) (model map[string]any, err error) {
	defer recoverAsError(&err)
	if l.project.InRepository() {
		return l.modelOfCheckout(ctx)
	}
	return l.modelOfLocalFiles(ctx)
}

// merge reads the files of include and extends relative to a directory.
func (l *projectLoader) merge(ctx context.Context, dir string) (map[string]any, error) {
	details := l.details
	details.WorkingDir = dir
	details.Environment = maps.Clone(details.Environment)
	return loader.LoadModelWithContext(ctx, details, l.configure, func(o *loader.Options) {
		o.ResolvePaths = false
		o.Interpolate.Substitute = func(text string, variables template.Mapping) (string, error) {
			_, hasHome := variables("HOME")
			isInHome := strings.HasPrefix(text, "$HOME/") || strings.HasPrefix(text, "${HOME}/")
			if isInHome && !hasHome && l.project.InRepository() {
				return "", fmt.Errorf("$HOME is outside %s; use a named volume, or a relative path", l.project.place())
			}
			value, err := template.Substitute(text, func(name string) (value string, isSet bool) {
				value, isSet = variables(name)
				l.project.interpolated[name] = value
				return value, isSet
			})
			if strings.HasPrefix(text, "$PWD") || strings.HasPrefix(text, "${PWD") {
				l.fromPWD = append(l.fromPWD, value)
			}
			return value, err
		}
	})
}

// load returns the project. adjust may be nil.
func (l *projectLoader) load(ctx context.Context, adjust func(*loader.Options)) (loaded *types.Project, err error) {
	defer recoverAsError(&err)
	model, err := l.model(ctx)
	if err != nil {
		return nil, err
	}
	if l.project.InRepository() {
		if err := l.project.rejectHomeMounts(model); err != nil {
			return nil, err
		}
	}
	l.prepare(model)
	if err := paths.ResolveRelativePaths(model, l.details.WorkingDir, nil); err != nil {
		return nil, err
	}
	options := loader.ToOptions(&l.details, []func(*loader.Options){l.configure})
	options.SetProjectName(fmt.Sprint(model["name"]), true)
	services, _ := model["services"].(map[string]any)
	jobs, _ := model["jobs"].(map[string]any)
	for _, name := range l.services {
		service, isService := services[name].(map[string]any)
		if !isService {
			service, _ = jobs[name].(map[string]any)
		}
		profiles, _ := service["profiles"].([]any)
		for _, profile := range profiles {
			options.Profiles = append(options.Profiles, fmt.Sprint(profile))
		}
	}
	if adjust != nil {
		adjust(options)
	}
	return l.toProject(model, options)
}

// toProject reads the services' files itself, because only then are all enabled services known.
func (l *projectLoader) toProject(model map[string]any, options *loader.Options) (*types.Project, error) {
	skipsFiles := options.SkipResolveEnvironment
	options.SkipResolveEnvironment = true
	options.SkipResolveLabels = true
	loaded, err := loader.ModelToProject(model, options, l.details)
	if err != nil {
		return nil, err
	}
	addJobServices(loaded, l.services)
	l.project.supplyEnvFiles(loaded)
	if skipsFiles {
		return loaded, nil
	}
	return l.project.resolveServiceFiles(loaded)
}

// prepare resolves the sources of bind mounts, which fills Project.Local, and selects our parser for env files.
func (l *projectLoader) prepare(model any) {
	switch node := model.(type) {
	case []any:
		for _, child := range node {
			l.prepare(child)
		}
	case map[string]any:
		if source, ok := node["source"].(string); ok && node["type"] == types.VolumeTypeBind {
			node["source"] = l.resolveBind(source)
		}
		device, _ := node["device"].(string)
		if device != "" && strings.Contains(fmt.Sprint(node["o"]), "bind") {
			node["device"] = l.resolveBind(device)
		}
		files, _ := node["env_file"].([]any)
		for _, file := range files {
			if file, ok := file.(map[string]any); ok && file["format"] == nil {
				file["format"] = checkedFormat
			}
		}
		for _, child := range node {
			l.prepare(child)
		}
	}
}

func (l *projectLoader) resolveBind(source string) string {
	fromPWD := slices.ContainsFunc(l.fromPWD, func(value string) bool { return strings.HasPrefix(value+":", source+":") })
	if path.IsAbs(source) && !fromPWD {
		return path.Clean(source)
	}
	absolute := filepath.Clean(paths.ExpandUser(source))
	if !filepath.IsAbs(absolute) && !paths.IsWindowsAbs(source) {
		absolute = filepath.Join(l.details.WorkingDir, source)
	}
	short, err := filepath.Rel(l.details.WorkingDir, absolute)
	switch {
	case err != nil || strings.HasPrefix(source, "~"):
		short = filepath.Clean(source)
	case short != "." && !strings.HasPrefix(short, ".."):
		short = "./" + short
	}
	l.project.Local[absolute] = filepath.ToSlash(short)
	return absolute
}
