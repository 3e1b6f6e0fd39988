package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/internal/userfile"
)

// explain adds positions and remedies to compose-go's error. compose-go stops at the first mistake, so explain looks
// for the other mistakes of the same stage.
func (l *projectLoader) explain(ctx context.Context, first error) error {
	if _, ok := errors.AsType[locatedError](first); ok {
		return first
	}
	var messages []string
	if loaded, err := l.load(ctx, skipReferences); err == nil {
		messages = l.missingReferences(loaded)
	} else {
		messages = l.invalidSettings(ctx)
	}
	if len(messages) == 0 {
		messages = l.project.locateAll(first, nil)
	}
	return errors.New(strings.Join(slices.Compact(messages), "\n"))
}

// invalidSettings loads the settings of each file separately.
func (l *projectLoader) invalidSettings(ctx context.Context) (messages []string) {
	for _, config := range l.details.ConfigFiles {
		file := l.project.sources.files[config.Filename]
		alone := *l.project.sources
		alone.merged = []*source{file}
		inFile := &Project{sources: &alone, repository: l.project.repository}
		var check func(path Path, value any)
		check = func(path Path, value any) {
			err := l.try(ctx, path, value)
			settings, isMap := value.(map[string]any)
			isDivisible := isMap && len(path) < 3 && (len(path) == 0 || isSection(path[0]))
			if err != nil && isDivisible {
				for _, key := range slices.Sorted(maps.Keys(settings)) {
					check(path.At(key), settings[key])
				}
			} else if err != nil && !strings.Contains(err.Error(), "missing propert") { // Another file may have that property.
				messages = append(messages, inFile.locateAll(err, path)...)
			}
		}
		for _, document := range file.documents {
			var content map[string]any
			err := document.Decode(&content)
			if err == nil && len(content) > 0 {
				check(nil, content)
			}
		}
	}
	return messages
}

// try loads a project that has only one setting.
func (l *projectLoader) try(ctx context.Context, path Path, value any) (err error) {
	defer recoverAsError(&err)
	for _, key := range slices.Backward(path) {
		value = map[string]any{key: value}
	}
	text, err := yaml.Marshal(value)
	if err != nil {
		return err
	}
	details := l.details
	details.ConfigFiles = []types.ConfigFile{{Filename: "-", Content: text}}
	_, err = loader.LoadWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName("part", false)
		o.SkipInclude = true
		o.SkipExtends = true
		skipReferences(o)
	})
	return err
}

func skipReferences(o *loader.Options) {
	o.SkipConsistencyCheck = true
	o.SkipResolveEnvironment = true
	o.SkipResolveLabels = true
}

// missingReferences lists what the services refer to and the project lacks.
func (l *projectLoader) missingReferences(loaded *types.Project) (messages []string) {
	for _, name := range loaded.ServiceNames() {
		service := loaded.Services[name]
		report := func(key, item, message string) {
			messages = append(messages, l.project.Describe(Path{"services", name, key, item}, message))
		}
		need := func(key, item string, declared []string) {
			if !slices.Contains(declared, item) {
				report(key, item, fmt.Sprintf("%s is not declared; add it to the top-level key %s", item, key))
			}
		}
		if service.Image == "" && service.Build == nil && service.Provider == nil {
			report("image", "", "the service has no image; set image or build")
		}
		for _, network := range slices.Sorted(maps.Keys(service.Networks)) {
			need("networks", network, loaded.NetworkNames())
		}
		for _, volume := range service.Volumes {
			if volume.Type == types.VolumeTypeVolume && volume.Source != "" {
				need("volumes", volume.Source, loaded.VolumeNames())
			}
		}
		for _, secret := range service.Secrets {
			need("secrets", secret.Source, loaded.SecretNames())
		}
		for _, config := range service.Configs {
			need("configs", config.Source, loaded.ConfigNames())
		}
		for _, other := range slices.Sorted(maps.Keys(service.DependsOn)) {
			_, exists := loaded.AllServices()[other]
			_, disabled := loaded.DisabledServices[other]
			if !exists {
				report("depends_on", other, "it depends on "+other+", which is not a service; correct the name")
			} else if disabled && service.DependsOn[other].Required {
				report("depends_on", other, "it depends on "+other+", whose profile is not enabled; add --profile")
			}
		}
		for _, file := range service.EnvFiles {
			if _, err := l.project.Stat(file.Path); err != nil && file.Required {
				report("env_file", display(file.Path), display(file.Path)+" does not exist; "+l.project.envFileAdvice())
			}
		}
	}
	return messages
}

// These match compose-go's errors.
var (
	validating      = regexp.MustCompile(`^validating .*?: +|^error while interpolating |: invalid compose project$`)
	settingPath     = regexp.MustCompile(`(?:^|')((?:services|volumes|networks|secrets|configs|include|name)\b[^\s:']*)`)
	quotedService   = regexp.MustCompile(`service "([^"]+)"`)
	unknownKeys     = regexp.MustCompile(`^.*?additional properties '([^']*)'(.*) not allowed`)
	excludedKey     = regexp.MustCompile(`^(.*)\.([^.]*) false schema$`)
	missingValue    = regexp.MustCompile(`required variable (\w+)`)
	unparsableFile  = regexp.MustCompile(`(?s)^failed to parse (.*?): (.*)`)
	loadPosition    = regexp.MustCompile(`^go-yaml load error .*? at L(\d+)\S*: `)
	invalidTemplate = regexp.MustCompile(`invalid interpolation format for (.*)\.\n`)
)

// locateAll returns the messages in an error of compose-go. path is the setting that caused it, or nil.
func (p *Project) locateAll(err error, path Path) (messages []string) {
	if found := unparsableFile.FindStringSubmatch(err.Error()); found != nil {
		line, message := userfile.SplitError(errors.New(found[2]), 1)
		message = loadPosition.ReplaceAllString(message, "line $1: ")
		line, message = userfile.SplitError(errors.New(message), line) // The document's line may precede the mistake's.
		message, _, _ = strings.Cut(message, "\n")
		return []string{fmt.Sprintf("%s:%d: invalid YAML: %s", display(found[1]), line, message)}
	}
	// This error continues with the value, which may be a secret.
	for _, found := range invalidTemplate.FindAllStringSubmatch(err.Error(), -1) {
		messages = append(messages, p.Describe(splitPath(found[1]), found[1]+" has an invalid ${...}; write $$ for a literal $"))
	}
	if len(messages) > 0 {
		return messages
	}
	for message := range strings.SplitSeq(err.Error(), "\n") {
		if message != "" && !strings.HasPrefix(message, "decoding failed") {
			messages = append(messages, p.locate(message, path))
		}
	}
	return messages
}

// locate finds the setting that a message is about, and adds a remedy.
func (p *Project) locate(message string, known Path) string {
	message = validating.ReplaceAllString(message, "")
	message = strings.NewReplacer("be a array", "be a list", "be a integer", "be an integer").Replace(message)
	message = excludedKey.ReplaceAllString(message, "$1 additional properties '$2' not allowed")
	var path Path
	if found := settingPath.FindStringSubmatch(message); found != nil {
		path = splitPath(found[1])
	} else if found := quotedService.FindStringSubmatch(message); found != nil {
		path = Path{"services", found[1]}
	}
	if found := unknownKeys.FindStringSubmatch(message); found != nil {
		if path == nil && p.sources.find(Path{found[1], "image"}).depth == 2 {
			return p.Describe(Path{found[1]}, fmt.Sprintf("unknown key '%s'; put the services under the key services", found[1]))
		}
		path = path.At(found[1])
		advice := cmp.Or(userfile.HiddenKey(p.sources.find(path).file.text, 1), "; check its spelling and indentation")
		return p.Describe(path, fmt.Sprintf("unknown key '%s'%s%s", found[1], found[2], advice))
	}
	if found := missingValue.FindStringSubmatch(message); found != nil {
		p.noteMissing(found[1], true)
		return p.Describe(path.At(found[1]), message+"; set "+found[1]+" "+p.VariableOrigins())
	}
	if path == nil && known != nil { // Such messages end with the value.
		path = known.At(message[strings.LastIndex(message, " ")+1:])
		message = known[len(known)-1] + ": " + message
	}
	at := p.sources.find(path)
	return p.Describe(path, message+userfile.Cause(at.file.text, 1, at.line))
}

// splitPath splits services.web.ports.0 and services[web].ports[0].
func splitPath(text string) (path Path) {
	for _, element := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(".[]", r) }) {
		if len(path) > 2 && strings.Trim(element, "0123456789") == "" {
			element = "[" + element + "]"
		}
		path = append(path, element)
	}
	return path
}

func (p *Project) envFileAdvice() string {
	if p.InRepository() {
		return p.Wording("commit the file, or supply its variables with `muster git add --env-file DIRECTORY=FILE`",
			"add the file, or name .env and fill in the project's variables")
	}
	return "create the file, or set required: false"
}
