// Package wording_test checks the product's messages: log lines name their objects, every message that
// the error reference quotes exists in the source, and only internal/model/message and package migrate parse Muster's own messages.
package wording_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const root = "../../.."

// source holds the syntax trees, strings and log calls of all files except tests.
type source struct {
	// files maps each path in the repository to its syntax tree.
	files map[string]*ast.File
	// texts are the string literals and their concatenations.
	texts []string
	lines []logLine
	// bound maps each file to the keys that it passes to Logger.With.
	bound map[string][]string
}

// logLine is a call of a logger with a constant message.
type logLine struct {
	file, at, message string
	keys              []string
}

var parseSource = sync.OnceValues(func() (*source, error) {
	s := &source{files: map[string]*ast.File{}, bound: map[string][]string{}}
	files := token.NewFileSet()
	for _, dir := range []string{"agent", "cmd", "internal", "sdk", "services"} {
		err := fs.WalkDir(os.DirFS(root), dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, filepath.Join(root, path), nil, parser.SkipObjectResolution)
			if err == nil {
				s.add(path, files, file)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return s, nil
})

func loadSource(t *testing.T) *source {
	t.Helper()
	s, err := parseSource()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var (
	level = regexp.MustCompile(`^(Debug|Info|Warn|Error)(Context)?$`)
	// notLogger matches receivers and packages that have a logger's method names, such as Error.
	notLogger = regexp.MustCompile(`^(t|tb|status|http)$`)
)

func (s *source) add(path string, files *token.FileSet, file *ast.File) {
	s.files[path] = file
	for node := range ast.Preorder(file) {
		if text := textOf(node); text != "" {
			s.texts = append(s.texts, text)
		}
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || notLogger.MatchString(lastName(method.X)) {
			continue
		}
		if method.Sel.Name == "With" {
			s.bound[path] = append(s.bound[path], keysOf(call.Args)...)
		}
		found, args := level.FindStringSubmatch(method.Sel.Name), call.Args
		if found != nil && found[2] != "" && len(args) > 0 {
			args = args[1:]
		}
		if found != nil && len(args) > 0 && textOf(args[0]) != "" {
			at := path + ":" + strconv.Itoa(files.Position(call.Pos()).Line)
			s.lines = append(s.lines, logLine{path, at, textOf(args[0]), keysOf(args[1:])})
		}
	}
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func keysOf(args []ast.Expr) []string {
	var out []string
	for pair := range slices.Chunk(args, 2) {
		out = append(out, textOf(pair[0]))
	}
	return out
}

// textOf returns the literal parts of a string expression.
func textOf(node ast.Node) string {
	switch node := node.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(node.Value) // A number yields "".
		return text
	case *ast.BinaryExpr:
		if node.Op == token.ADD {
			return textOf(node.X) + textOf(node.Y)
		}
	}
	return ""
}

// row is a row of a Markdown table.
type row struct {
	at    string
	cells []string
}

// rows returns the rows of the page's tables whose header begins with heading.
func rows(t *testing.T, page, heading string) []row {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	var out []row
	inside := false
	for i, line := range strings.Split(string(content), "\n") {
		switch {
		case strings.HasPrefix(line, heading):
			inside = true
		case !strings.HasPrefix(line, "|"):
			inside = false
		case inside && !strings.HasPrefix(line, "|-"):
			cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "| "), " |"), " | ")
			out = append(out, row{page + ":" + strconv.Itoa(i+1), cells})
		}
	}
	return out
}

var span = regexp.MustCompile("`([^`]+)`")

// quoted returns the code spans of a cell.
func quoted(cell string) []string {
	var out []string
	for _, found := range span.FindAllStringSubmatch(cell, -1) {
		out = append(out, found[1])
	}
	return out
}
