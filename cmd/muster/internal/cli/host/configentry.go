package host

import (
	"encoding/csv"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/userfile"
)

// configEntry is one key of the configuration file.
type configEntry struct {
	name  string
	value *yaml.Node
	line  int
	at    string // FILE:LINE
}

// lineStart matches the indentation of a line with its list marker or key, all of which can only be ASCII.
var lineStart = regexp.MustCompile(`(?m)^[\pZ\p{Cf}]*(?:\p{Pd}[\pZ\p{Cf}]+|[\w\p{Pd}\p{Cf}]+\pZ*[:：][\pZ\p{Cf}]*)?`)

// readConfig returns the keys in the order of the file.
func readConfig(path string) ([]configEntry, error) {
	text, err := userfile.Read(path)
	if err != nil {
		return nil, err
	}
	text = []byte(lineStart.ReplaceAllStringFunc(string(text), userfile.ASCII))
	tops, err := userfile.Documents(text, path)
	if err != nil || len(tops) == 0 {
		return nil, err
	}
	top := tops[0]
	if len(tops) > 1 {
		return nil, userfile.SecondDocument(path, tops[1])
	}
	if top.Kind != yaml.MappingNode {
		return nil, fmt.Errorf(`%s:%d: expected "key: value", such as "data-dir: /srv/muster"%s`, path, top.Line, userfile.Cause(text, 1, top.Line))
	}
	var entries []configEntry
	for i := 0; i < len(top.Content); i += 2 {
		key, value := top.Content[i], top.Content[i+1]
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		name := userfile.ASCII(userfile.Trim(key.Value))
		entries = append(entries, configEntry{name, value, key.Line, fmt.Sprintf("%s:%d", path, key.Line)})
	}
	return entries, nil
}

func (e configEntry) set(flags *pflag.FlagSet, values []string) error {
	for _, value := range values {
		if err := flags.Set(e.name, value); err != nil {
			return fmt.Errorf("%s: %w", e.at, cmdline.InvalidValue(err))
		}
	}
	return nil
}

func (e configEntry) problem(err error) error { return fmt.Errorf("%s: %s: %w", e.at, e.name, err) }

// acceptList lets the file give a list for string flags that take comma-separated values.
func acceptList(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flags.Lookup(name).Annotations = map[string][]string{cmdline.ListAnnotation: {"true"}}
	}
}

// flagValues returns the values to pass to the flag's Set method, in order. dir is the working directory.
func (r *review) flagValues(f *pflag.Flag, e configEntry, dir string) ([]string, error) {
	if e.value.Kind == yaml.ScalarNode && e.value.Tag != "!!null" && cmdline.IsPath(f) {
		return []string{r.path(e, dir)}, nil
	}
	values, err := convert(f, e.value)
	if err != nil {
		return nil, e.problem(err)
	}
	// The parser of join tokens skips foreign characters.
	if found := userfile.Lookalike(strings.Join(values, "")); found != "" && f.Name != "join" {
		r.mistakes = append(r.mistakes, e.problem(errors.New("the value contains "+found)))
	}
	return values, nil
}

func (r *review) path(e configEntry, dir string) string {
	path, warning, err := cmdline.Path(e.value.Value, dir)
	switch {
	case err != nil:
		r.mistakes = append(r.mistakes, e.problem(err))
	case warning != nil:
		r.warnings = append(r.warnings, e.problem(warning))
	case e.name == "data-dir" && dir == serviceDir && startsWithVariable(e.value.Value):
		private := errors.New("the upgrader and other commands do not have the service's variables: write the absolute path")
		r.mistakes = append(r.mistakes, e.problem(private))
		return e.value.Value
	case path != e.value.Value && slices.Contains(writtenPaths, e.name) && isReadOnly(path):
		readOnly := fmt.Errorf("%s is read-only for this service: write an absolute path outside the home directories", path)
		r.mistakes = append(r.mistakes, e.problem(readOnly))
		return e.value.Value
	case dir == serviceDir && isRelative(path):
		relative := fmt.Errorf("the path is relative, so it means %s: write the absolute path", filepath.Join(dir, path))
		r.warnings = append(r.warnings, e.problem(relative))
	}
	return path
}

// startsWithVariable is false for $HOME, which needs no setting.
func startsWithVariable(path string) bool {
	first, _, _ := strings.Cut(userfile.Trim(path), "/")
	return strings.HasPrefix(first, "$") && strings.Trim(first, "${}") != "HOME"
}

// writtenPaths are the paths that a server writes to. Its unit protects the home directories.
var writtenPaths = []string{"data-dir", "backup-to", "audit-log-path"}

// isReadOnly reports whether a path, or the directory in which it would be created, is on a read-only mount.
func isReadOnly(path string) bool {
	err := unix.Access(path, unix.W_OK)
	if errors.Is(err, unix.ENOENT) && filepath.Dir(path) != path {
		return isReadOnly(filepath.Dir(path))
	}
	return errors.Is(err, unix.EROFS)
}

// isRelative is false for the other values of path flags: nothing, - and URLs.
func isRelative(path string) bool {
	return path != "" && path != "-" && !filepath.IsAbs(path) && !strings.Contains(path, "://")
}

// convert turns a YAML scalar, list or map into values of a flag.
func convert(f *pflag.Flag, value *yaml.Node) ([]string, error) {
	var items []string
	switch {
	case value.Kind == yaml.ScalarNode && value.Tag == "!!null":
		return nil, errors.New("has no value; set one, or remove the line")
	case value.Kind == yaml.ScalarNode:
		return []string{cmdline.Canonical(f, trimScalar(f, value.Value))}, nil
	case value.Kind == yaml.SequenceNode && cmdline.IsList(f): // also "- zone=a", as K3s writes labels
		for _, part := range value.Content {
			items = append(items, cmdline.Item(f, part.Value))
		}
	case value.Kind == yaml.MappingNode && f.Value.Type() == "stringToString":
		for i := 0; i < len(value.Content); i += 2 {
			items = append(items, cmdline.Item(f, value.Content[i].Value+"="+value.Content[i+1].Value))
		}
	case cmdline.IsList(f):
		return nil, errors.New("takes a value, or a list of values")
	default:
		return nil, errors.New("takes a single value")
	}
	for _, part := range value.Content {
		if part.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf("line %d is not a single value", part.Line)
		}
	}
	if f.Annotations[cmdline.ListAnnotation] != nil {
		return []string{strings.Join(items, ",")}, nil
	}
	for i, item := range items {
		items[i] = quoted(item)
	}
	return items, nil
}

// trimScalar leaves a list alone if its items have their own typographic quotes.
func trimScalar(f *pflag.Flag, value string) string {
	if trimmed := userfile.Trim(value); !cmdline.IsList(f) || userfile.Lookalike(trimmed) == "" {
		return trimmed
	}
	return value
}

// quoted escapes a value as one CSV field, which is how pflag parses slices.
func quoted(value string) string {
	var out strings.Builder
	w := csv.NewWriter(&out)
	_ = w.Write([]string{value}) // cannot fail on a strings.Builder
	w.Flush()
	return strings.TrimSuffix(out.String(), "\n")
}
