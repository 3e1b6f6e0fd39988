package wording_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// parsersPage lists the functions that may match the text of a message, because another program writes it.
const parsersPage = "internal/doctest/wording/testdata/parsers.md"

// messageParser names a declaration that matches the text of a message.
type messageParser struct{ file, name string }

// findParsers returns the declarations that match the text of a message, ordered by file.
func findParsers(files map[string]*ast.File) []messageParser {
	constants := constantNames(files)
	var found []messageParser
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if importsTesting(files[path]) {
			continue
		}
		for _, decl := range files[path].Decls {
			if parsesMessage(decl, filepath.Dir(path), constants) {
				found = append(found, messageParser{path, nameOf(decl)})
			}
		}
	}
	return found
}

// importsTesting reports whether a file belongs to a test suite or a test helper, which may assert on messages.
func importsTesting(file *ast.File) bool {
	return slices.ContainsFunc(file.Imports, func(spec *ast.ImportSpec) bool { return textOf(spec.Path) == "testing" })
}

// constantNames returns the constantKey of each constant that contains a non-empty string literal. It omits
// names such as message, which variables and fields have too.
func constantNames(files map[string]*ast.File) map[string]bool {
	names := map[string]bool{}
	for path, file := range files {
		for node := range ast.Preorder(file) {
			decl, ok := node.(*ast.GenDecl)
			if !ok || decl.Tok != token.CONST {
				continue
			}
			for _, spec := range decl.Specs {
				constant := spec.(*ast.ValueSpec)
				for i, value := range constant.Values {
					name := constant.Names[i].Name
					if textOf(value) != "" && !messageName.MatchString(name) {
						names[constantKey(filepath.Dir(path), name)] = true
					}
				}
			}
		}
	}
	return names
}

// constantKey qualifies an unexported name with its package's directory.
func constantKey(dir, name string) string {
	if token.IsExported(name) {
		return name
	}
	return dir + "." + name
}

// nameOf returns the name of a function or method, or the keyword of any other declaration.
func nameOf(decl ast.Decl) string {
	if function, ok := decl.(*ast.FuncDecl); ok {
		return function.Name.Name
	}
	return decl.(*ast.GenDecl).Tok.String()
}

func TestOwnMessagesAreParsedInTwoPlaces(t *testing.T) {
	found := findParsers(loadSource(t).files)
	listed := map[messageParser]bool{}
	for _, r := range rows(t, parsersPage, "| File |") {
		if len(r.cells) != 3 || r.cells[2] == "" || r.cells[2] == "PROGRAM" {
			t.Errorf("%s: a row needs a file, a function and the program that writes the text", r.at)
			continue
		}
		entry := messageParser{r.cells[0], r.cells[1]}
		listed[entry] = true
		if !slices.Contains(found, entry) {
			t.Errorf("%s: %s in %s matches no message: remove the row", r.at, entry.name, entry.file)
		}
	}
	var missing []string
	for _, p := range found {
		mayParse := strings.HasPrefix(p.file, "internal/model/message/") || strings.HasPrefix(p.file, "services/apiserver/internal/migrate/")
		if !listed[p] && !mayParse {
			missing = append(missing, "| "+p.file+" | "+p.name+" | PROGRAM |")
		}
	}
	if len(missing) > 0 {
		t.Errorf("These functions match the text of a message. If Muster writes the message, use a typed error or a field, "+
			"and convert stored messages in package migrate. If another program writes it, add the row to %s:\n%s",
			parsersPage, strings.Join(missing, "\n"))
	}
}

func TestDetector(t *testing.T) {
	parsers := []string{
		`strings.Contains(err.Error(), "full")`,
		`strings.HasPrefix(c.Message, "but ")`,
		`strings.HasSuffix(status.Convert(err).Message(), full)`,
		`strings.CutPrefix(r.GetMessage(), prefix(name))`,
		`strings.HasPrefix(v.GetReason(), place.GetName()+": ")`,
		`strings.Cut(event.Note, ": ")`,
		`strings.Index(v.Problem, "full")`,
		`strings.LastIndexByte(message, ':')`,
		`strings.TrimPrefix(message, ErrFull.Error())`,
		`strings.TrimSuffix(*c.Message, "full")`,
		`strings.SplitN(message, "; ", 2)`,
		`strings.ReplaceAll(message, "full", "")`,
		`bytes.Contains([]byte(message), []byte("full"))`,
		`strings.Contains(strings.ToLower(message[1:]), "full")`,
		`strings.Contains(printable(err.Error()), syscall.EACCES.Error())`,
		`pattern.MatchString(message)`,
		`pattern().FindStringSubmatch(err.Error())`,
		`pattern.ReplaceAllString(message, "")`,
		`_ = err.Error() == "full"`,
		`_ = model.Full != c.Message`,
		`_ = c.Message == ErrFull.Error()`,
		`_ = c.Message == "volume " + name`,
		`switch c.Message { case "", full: }`,
		`switch text := c.Message; text { case "full": }`,
		`text := err.Error(); lower := strings.ToLower(text); strings.Contains(lower, "full")`,
		`var text = "x" + c.Message; strings.Contains(text, "full")`,
		`_, rest, _ := strings.Cut(message, "\n"); strings.Contains(rest, "full")`,
		`for line := range strings.Lines(message) { strings.Contains(line, "full") }`,
		`says := func(text string) bool { return strings.Contains(c.Message, text) }`,
	}
	others := []string{
		`strings.Contains(name, "full")`,
		`strings.Contains(name, c.Message)`,
		`strings.TrimSuffix(message, ".")`,
		`strings.ReplaceAll(message, "\n", "; ")`,
		`strings.Cut(message, "\n")`,
		`strings.Fields(message)`,
		`strings.HasPrefix(err.Error(), c.Message)`,
		`_ = c.Message == ""`,
		`_ = info.GetReason() == full`,
		`_ = c.Message != before.Message`,
		`_ = err.Error() != logged`,
		`_ = future.Error() != nil`,
		`switch c.Reason { case "Full": }`,
		`switch { case name == full: }`,
	}
	for _, body := range slices.Concat(parsers, others) {
		text := "package p\nconst full, Full = `full`, `full`\nfunc f(name, message string) {" + body + "}"
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		found := findParsers(map[string]*ast.File{"p.go": file})
		got := slices.Equal(found, []messageParser{{"p.go", "f"}})
		if want := slices.Contains(parsers, body); got != want {
			t.Errorf("%s: detected is %t, want %t", body, got, want)
		}
	}
}
