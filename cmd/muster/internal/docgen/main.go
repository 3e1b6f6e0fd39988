// Command docgen generates documentation from the help texts of the muster commands: the man pages and shell
// completion scripts for a release, or the reference pages of the manual.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
)

//go:generate go run . -reference ../../../../docs/reference

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: docgen DIR VERSION\n       docgen -reference DIR")
		os.Exit(2)
	}
	var err error
	if os.Args[1] == "-reference" {
		err = writeReference(os.Args[2])
	} else {
		err = writeManPages(os.Args[1], os.Args[2])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "docgen:", err)
		os.Exit(1)
	}
}

// writeManPages writes the man pages to dir/man, and the completion scripts to dir/completion.
func writeManPages(dir, version string) error {
	man, completion := filepath.Join(dir, "man"), filepath.Join(dir, "completion")
	if err := errors.Join(os.MkdirAll(man, 0o755), os.MkdirAll(completion, 0o755)); err != nil {
		return err
	}
	root := cli.Command()
	root.DisableAutoGenTag = true // The tag contains the current date.
	// The pages take their date from SOURCE_DATE_EPOCH.
	if err := doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "Muster " + version, Manual: "Muster"}, man); err != nil {
		return err
	}
	return errors.Join(
		root.GenBashCompletionFileV2(filepath.Join(completion, "muster.bash"), true),
		root.GenZshCompletionFile(filepath.Join(completion, "_muster")),
		root.GenFishCompletionFile(filepath.Join(completion, "muster.fish"), true))
}
