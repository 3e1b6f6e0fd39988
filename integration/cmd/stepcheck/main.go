// Command stepcheck rejects statements that are folded together, in the Go files below the working directory that Git does not ignore.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"strings"
)

func main() {
	reports, err := run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "stepcheck:", err)
		os.Exit(2)
	}
	for _, report := range reports {
		fmt.Println(report)
	}
	if len(reports) > 0 {
		os.Exit(1)
	}
}

func run() (reports []string, err error) {
	list := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", "*.go")
	list.Stderr = os.Stderr
	names, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the Go files: %w", err)
	}
	files := token.NewFileSet()
	for name := range strings.FieldsFuncSeq(string(names), func(r rune) bool { return r == 0 }) {
		file, err := parser.ParseFile(files, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if errors.Is(err, fs.ErrNotExist) { // The file's deletion is not staged yet.
			continue
		}
		if err != nil {
			return nil, err
		}
		if ast.IsGenerated(file) {
			continue
		}
		for _, f := range foldsIn(file) {
			reports = append(reports, fmt.Sprintf("%s: %s", files.Position(f.node.Pos()), f.advice))
		}
	}
	return reports, nil
}
