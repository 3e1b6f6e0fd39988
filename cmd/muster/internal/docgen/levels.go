package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/musterhq/muster/internal/model/level"
)

// levelsPage is written by hand, except for its table of feature levels.
const levelsPage = "compatibility-policy.md"

var levelsTable = regexp.MustCompile(`(?m)^\| Level \|.*\n(\|.*\n)+`)

// updateLevels replaces the table of feature levels in a page.
func updateLevels(path string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if !levelsTable.Match(page) {
		return fmt.Errorf("%s has no table of feature levels", path)
	}
	return os.WriteFile(path, levelsTable.ReplaceAllLiteral(page, []byte(levels())), 0o644)
}

func levels() string {
	table := "| Level | Supported since | Required for |\n|---|---|---|\n"
	for n := uint32(level.First); n <= level.Max; n++ {
		var texts []string
		for _, feature := range level.Features() {
			if feature.Level == n {
				texts = append(texts, feature.Text)
			}
		}
		if n > level.First {
			texts = append(texts, "other data and API fields that "+level.Releases()[n-1]+" does not support")
		}
		table += fmt.Sprintf("| %d | %s | %s |\n", n, level.Releases()[n], strings.Join(texts, "; "))
	}
	return table
}
