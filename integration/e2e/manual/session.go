// Package manual runs the example commands in the manual.
package manual

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"github.com/musterhq/muster/internal/doctest/page"
)

// Step is a command of a page and what the page says that it prints.
type Step struct {
	// Line is the command's in the page.
	Line int
	// Machine is the one at whose prompt the command stands.
	Machine, Command string
	// Output has the lines below the command. Three dots stand for anything, and a number for
	// any other.
	Output []string
}

var number = regexp.MustCompile(`[0-9]+`)

// prompt is that of root on a machine. A block in a list is indented.
var prompt = regexp.MustCompile(`^ *([a-z]+)# (.+)$`)

// Steps reads a block of the language console. Other blocks are for commands that only run
// elsewhere, such as those of a package manager.
func Steps(block page.Block) ([]Step, error) {
	var out []Step
	goesOn := false
	for i, line := range strings.Split(strings.TrimSuffix(block.Text.Text, "\n"), "\n") {
		at := block.Line + i
		if goesOn {
			out[len(out)-1].Command += "\n" + line
		} else if found := prompt.FindStringSubmatch(line); found != nil {
			out = append(out, Step{Line: at, Machine: found[1], Command: found[2]})
		} else if len(out) == 0 {
			return nil, fmt.Errorf("line %d: a console begins with a prompt, such as first#", at)
		} else {
			out[len(out)-1].Output = append(out[len(out)-1].Output, line)
			continue
		}
		goesOn = strings.HasSuffix(line, `\`)
	}
	return out, nil
}

// CheckResult checks the command's exit status and output. A command with the comment "# fails" must exit with
// an error status, and any other command must succeed.
func (s Step) CheckResult(printed string, err error) error {
	fails := strings.HasSuffix(s.Command, "# fails")
	var exit *exec.ExitError
	switch {
	case fails && err == nil:
		return errors.New("the command succeeded, but the page says that it fails")
	case err == nil, fails && errors.As(err, &exit) && exit.Exited():
		return s.Check(printed)
	}
	return err
}

// Check returns an error unless the command printed the lines of the page, in their order
// and with any others between them. Columns may be wider or narrower. Any voter may be the leader, because a busy
// machine causes elections.
func (s Step) Check(printed string) error {
	rest := strings.Split(printed, "\n")
	for _, line := range s.Output {
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = number.ReplaceAllLiteralString(strings.ReplaceAll(regexp.QuoteMeta(word), "…", ".*"), "[0-9]+")
			if word == "leader" || word == "voter" {
				words[i] = "(?:leader|voter)"
			}
		}
		want := regexp.MustCompile(`^\s*` + strings.Join(words, `\s+`) + `\s*$`)
		for len(rest) > 0 && !want.MatchString(rest[0]) {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return fmt.Errorf("it did not print %q", line)
		}
		rest = rest[1:]
	}
	return nil
}
