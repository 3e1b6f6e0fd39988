package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// span is a range of line numbers, including both ends.
type span struct{ first, last int }

type spans []span

func (all spans) overlaps(first, last int) bool {
	return slices.ContainsFunc(all, func(s span) bool { return s.first <= last && first <= s.last })
}

// selectLines returns the lines to check, by file. They include uncommitted changes and untracked files.
func selectLines(since string, paths []string) (map[string]spans, error) {
	selected := map[string]spans{}
	list := []string{"ls-files", "--others", "--exclude-standard"}
	if since == "" {
		list = append(list, "--cached")
	} else {
		diff, err := git("diff", "--unified=0", "--find-renames", "-l0", "--no-prefix", "--no-color", "--no-ext-diff", since, "--", "*.go")
		if err != nil {
			return nil, fmt.Errorf("%w; in a shallow clone, run `git fetch --unshallow`", err)
		}
		selected = addedLines(diff)
	}
	names, err := git(slices.Concat(list, []string{"--"}, paths)...)
	for name := range strings.SplitSeq(names, "\n") {
		_, statErr := os.Stat(name)
		if strings.HasSuffix(name, ".go") && !errors.Is(statErr, os.ErrNotExist) {
			selected[name] = spans{{1, math.MaxInt}}
		}
	}
	return selected, err
}

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// addedLines reads a unified diff that has no context lines.
func addedLines(diff string) map[string]spans {
	added := map[string]spans{}
	file := ""
	for line := range strings.SplitSeq(diff, "\n") {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSuffix(name, "\t")
		}
		hunk := hunkHeader.FindStringSubmatch(line)
		if hunk == nil {
			continue
		}
		first, _ := strconv.Atoi(hunk[1]) // The pattern matches only digits.
		count, _ := strconv.Atoi(cmp.Or(hunk[2], "1"))
		if count > 0 {
			added[file] = append(added[file], span{first, first + count - 1})
		}
	}
	return added
}

func git(args ...string) (string, error) {
	command := exec.Command("git", args...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
