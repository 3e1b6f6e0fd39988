package project

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/internal/userfile"
)

// Path locates a setting, such as {"services", "web", "ports", "80"}. In a list, an element selects the first item that
// has it as a word, or the item with the index of "[N]".
type Path []string

// At returns the path of a setting within p.
func (p Path) At(elements ...string) Path { return slices.Concat(p, elements) }

// Describe returns a message that begins with the setting's file, line and service.
func (p *Project) Describe(path Path, message string) string {
	if len(path) > 1 && isSection(path[0]) {
		message = fmt.Sprintf("%s %s: %s", strings.TrimSuffix(path[0], "s"), path[1], message)
	}
	return fmt.Sprintf("%s: %s", p.sources.find(path), message)
}

var variableReference = regexp.MustCompile(`\$\$|\$\{?(\w+)`)

// Variables returns the variables that a setting refers to, or all variables if it cannot find the setting.
func (p *Project) Variables(path Path) map[string]string {
	found := p.sources.find(path)
	if found.depth < len(path) {
		return p.interpolated
	}
	variables := map[string]string{}
	queue := []*yaml.Node{found.value}
	for len(queue) > 0 {
		node := dealias(queue[0])
		queue = append(queue[1:], node.Content...)
		for _, reference := range variableReference.FindAllStringSubmatch(node.Value, -1) {
			if value, isUsed := p.interpolated[reference[1]]; isUsed {
				variables[reference[1]] = value
			}
		}
	}
	return variables
}

func isSection(key string) bool {
	return slices.Contains([]string{"services", "jobs", "volumes", "networks", "secrets", "configs"}, key)
}

// source is a parsed Compose file.
type source struct {
	name, dir string
	text      []byte
	documents []*yaml.Node
}

// sources has the files of a project.
type sources struct {
	check     func(path string) error
	variables map[string]string
	// merged has the project's files and the files that they include. A later file overrides an earlier one.
	merged []*source
	// files also has the files of extends, by path.
	files map[string]*source
}

// add parses a file and the files that it includes. dir is the base of its relative paths.
func (s *sources) add(path string, text []byte, dir string) (err error) {
	file := &source{name: display(path), dir: dir, text: text}
	s.files[path] = file
	file.documents, err = parse(text, file.name)
	if err != nil {
		return err
	}
	for _, document := range file.documents {
		_, includes := child(document, "include")
		for _, item := range items(includes) {
			if _, paths := child(item, "path"); paths != nil {
				item = paths
			}
			for _, name := range items(item) {
				if err := s.include(s.resolve(dir, name)); err != nil {
					return err
				}
			}
		}
	}
	s.merged = append(s.merged, file)
	return nil
}

func (s *sources) read(path string) ([]byte, error) {
	if len(s.files) > maxReferences { // Symlinks can give one file any number of paths.
		return nil, errors.New("too many files")
	}
	if err := s.check(path); err != nil {
		return nil, err
	}
	return userfile.Read(path)
}

func (s *sources) include(path string) error {
	text, err := s.read(path)
	if s.files[path] != nil || err != nil { // compose-go reports cycles and missing files.
		return nil
	}
	return s.add(path, text, filepath.Dir(path))
}

// base returns the file that extends names, or nil.
func (s *sources) base(path string) *source {
	text, err := s.read(path)
	if err == nil && s.files[path] == nil {
		documents, _ := parse(text, path) // compose-go reports syntax errors.
		s.files[path] = &source{name: display(path), dir: filepath.Dir(path), text: text, documents: documents}
	}
	return s.files[path]
}

func (s *sources) resolve(dir string, name *yaml.Node) string {
	if path := s.value(name); filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, s.value(name))
}

// value returns a scalar after interpolation, or "" if that fails.
func (s *sources) value(node *yaml.Node) string {
	lookup := func(name string) (string, bool) {
		value, ok := s.variables[name]
		return value, ok
	}
	value, _ := template.SubstituteWithOptions(node.Value, lookup, template.WithoutLogging)
	return value
}

// position is the closest match of a path.
type position struct {
	file        *source
	line, depth int
	value       *yaml.Node
}

func (p position) String() string {
	if p.line == 0 {
		return p.file.name
	}
	return fmt.Sprintf("%s:%d", p.file.name, p.line)
}

// extended is a service that a search has followed extends to.
type extended struct {
	file    *source
	service string
}

func (s *sources) find(path Path) position {
	best := position{file: s.merged[len(s.merged)-1]}
	visited := map[extended]bool{}
	for _, file := range slices.Backward(s.merged) {
		s.search(file, path, visited, &best)
	}
	return best
}

// search replaces best if a file, or a service that it extends, has more of the path.
func (s *sources) search(file *source, path Path, visited map[extended]bool, best *position) {
	for _, node := range slices.Backward(file.documents) {
		var extends *yaml.Node
		for depth, element := range path {
			var start *yaml.Node
			start, node = s.step(node, element)
			if node == nil {
				break
			}
			if depth+1 > best.depth {
				*best = position{file: file, line: start.Line, depth: depth + 1, value: node}
			}
			if depth == 1 && path[0] == "services" {
				_, extends = child(node, "extends")
			}
		}
		if extends == nil {
			continue
		}
		base := file
		if _, name := child(extends, "file"); name != nil {
			base = s.base(s.resolve(file.dir, name))
		}
		if _, name := child(extends, "service"); name != nil {
			extends = name
		}
		next := extended{base, s.value(extends)}
		if base != nil && !visited[next] {
			visited[next] = true
			s.search(base, Path{"services", next.service}.At(path[2:]...), visited, best)
		}
	}
}

// step returns the value of one element of a path, and the node at which the setting starts.
func (s *sources) step(node *yaml.Node, element string) (start, value *yaml.Node) {
	if node.Kind != yaml.SequenceNode {
		return child(node, element)
	}
	word, err := regexp.Compile(`(^|[\s:=/{-])` + regexp.QuoteMeta(element) + `($|[\s:=?-]|/(tcp|udp|sctp)?($|:))`)
	if err != nil { // The element is too long, or is not UTF-8.
		return nil, nil
	}
	mentions := func(n *yaml.Node) bool { return word.MatchString(s.value(n)) || word.MatchString(n.Value) }
	for i, item := range items(node) {
		if element == "["+strconv.Itoa(i)+"]" || mentions(item) || slices.ContainsFunc(item.Content, mentions) {
			return item, item
		}
	}
	return nil, nil
}

// child looks up a key in a mapping and in the mappings that it merges with <<.
func child(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	queue := []*yaml.Node{mapping}
	for next := 0; next < len(queue); next++ {
		node := queue[next]
		if node.Kind != yaml.MappingNode {
			continue
		}
		for i := 0; i < len(node.Content); i += 2 {
			if node.Content[i].Value == name {
				return node.Content[i], dealias(node.Content[i+1])
			}
			if node.Content[i].Value == "<<" {
				merged := items(dealias(node.Content[i+1]))
				merged = slices.DeleteFunc(merged, func(n *yaml.Node) bool { return slices.Contains(queue, n) })
				queue = append(queue, merged...)
			}
		}
	}
	return nil, nil
}

// items returns the items of a list, or else the node itself.
func items(node *yaml.Node) (list []*yaml.Node) {
	if node == nil {
		return nil
	}
	if node.Kind != yaml.SequenceNode {
		return []*yaml.Node{node}
	}
	for _, item := range node.Content {
		list = append(list, dealias(item))
	}
	return list
}

func dealias(node *yaml.Node) *yaml.Node {
	if node.Alias != nil {
		return node.Alias
	}
	return node
}
