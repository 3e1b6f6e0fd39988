// Command stepcheck rejects statements that are folded together, in the Go code that has changed since a commit.
// Run it in the repository's root.
//
//	stepcheck -since COMMIT    checks the lines that were added or changed
//	stepcheck PATH...          checks all lines of the files in these paths
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"slices"
)

func main() {
	since := flag.String("since", "", "check only the lines that have changed since this `commit`")
	flag.Parse()
	reports, err := run(*since, flag.Args())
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

func run(since string, paths []string) (reports []string, err error) {
	selected, err := selectLines(since, paths)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	for _, name := range slices.Sorted(maps.Keys(selected)) {
		file, err := parser.ParseFile(files, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if ast.IsGenerated(file) {
			continue
		}
		for _, f := range foldsIn(file) {
			at := files.Position(f.node.Pos())
			if selected[name].overlaps(at.Line, files.Position(f.node.End()).Line) {
				reports = append(reports, fmt.Sprintf("%s: %s", at, f.advice))
			}
		}
	}
	return reports, nil
}
