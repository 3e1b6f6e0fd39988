// Command compatibility fails if the working tree breaks a program that follows the previous release's manual, and the
// changelog has no upgrade step for the change. Run it through scripts/check/compatibility, which prepares its input.
//
//	compatibility VERSION RELEASE_DIR LISTINGS_DIR
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: compatibility VERSION RELEASE_DIR LISTINGS_DIR")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, "check-compatibility:", err)
		os.Exit(1)
	}
}

func run(version, release, listings string) error {
	shown, manualErr := readManual(os.DirFS(release))
	changelog, changelogErr := os.ReadFile("CHANGELOG.md")
	oldCommands, oldCommandsErr := readCommands(filepath.Join(listings, "old.json"))
	newCommands, newCommandsErr := readCommands(filepath.Join(listings, "new.json"))
	oldProtos, oldProtosErr := readProtos(filepath.Join(listings, "old.binpb"))
	newProtos, newProtosErr := readProtos(filepath.Join(listings, "new.binpb"))
	if err := errors.Join(manualErr, changelogErr, oldCommandsErr, newCommandsErr, oldProtosErr, newProtosErr); err != nil {
		return err
	}
	inSDK, err := sdkChanges(release, ".", shown)
	if err != nil {
		return err
	}
	areas := []area{
		{"Commands, flags and configuration keys", commandChanges(oldCommands, newCommands, shown)},
		{"Go API of the SDK", inSDK},
		{"Services and messages of the manual", protoChanges(oldProtos, newProtos, shown)},
	}
	if report(os.Stdout, areas, upgradeSteps(string(changelog), version, oldCommands)) {
		return nil
	}
	return fmt.Errorf("these changes break users of %s: revert them, or name them in backticks under \"Upgrade from %[1]s\" "+
		"in CHANGELOG.md; see docs/contributing/compatibility-checks.md", version)
}

// area is a kind of interface, with its incompatible changes.
type area struct {
	title   string
	changes []change
}

// report prints the changes, and reports whether each has an upgrade step.
func report(out io.Writer, areas []area, documented steps) (passed bool) {
	passed = true
	for _, a := range areas {
		result := "ok"
		if slices.ContainsFunc(a.changes, func(c change) bool { return !documented.cover(c) }) {
			result = "FAIL"
			passed = false
		}
		fmt.Fprintf(out, "%-5s %s\n", result, a.title)
		for _, c := range a.changes {
			note := ""
			if documented.cover(c) {
				note = " (has an upgrade step)"
			}
			fmt.Fprintf(out, "        %s%s\n", c, note)
		}
	}
	return passed
}
