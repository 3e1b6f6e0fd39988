// Package firewall plans and makes the change that lets Muster's traffic pass a firewall that the administrator
// chose: ufw, firewalld, or rules of iptables or nftables. `muster firewall` applies the plan, `muster doctor`
// prints it, and `muster uninstall` undoes it.
//
// A plan only adds what is missing, so it is empty once it has been applied. Everything that it adds is named after
// Muster, so it can be removed even if the administrator ran the commands by hand.
package firewall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/text/shell"
)

// Plan is what a machine's firewalls lack.
type Plan struct {
	// Changes has an entry for each firewall that filters Muster's traffic, even if it lacks nothing.
	Changes []Change
	// Docker lists the tables in which the agent maintains forwarding rules, or will once it runs. Unattended is the
	// subset that lacks the rules although the pod network is set up.
	Docker, Unattended []string
	// Notes say what the plan leaves to the administrator.
	Notes []string
	// settings are saved after the changes.
	settings []Step
}

// Change is what one firewall lacks.
type Change struct {
	Firewall string
	Steps    []Step
	// Forwards is true if a step concerns forwarded packets.
	Forwards bool
	// Known is true if the firewall has some rules for Muster already, so that the rest may be closed on purpose.
	Known bool
	// Unsaved says why the change will not survive a reboot, if it will not.
	Unsaved string
}

// Step runs a command or edits a file.
type Step struct {
	Command []string
	// Path is the file, and Summary describes the edit. An edit that leaves nothing deletes the file.
	Path, Summary string
	edit          func(text string) string
	// check is a command that must accept the edited file.
	check []string
}

func command(words ...string) Step { return Step{Command: words} }

// String returns a line for the shell. An edit is a comment.
func (s Step) String() string {
	if s.Command == nil {
		return "# " + s.Path + ": " + s.Summary
	}
	return shell.Join(s.Command...)
}

// Steps returns all steps of the plan, in order.
func (p Plan) Steps() (steps []Step) {
	for _, c := range p.Changes {
		steps = append(steps, c.Steps...)
	}
	return append(steps, p.settings...)
}

// host is the machine whose firewalls are changed.
type host struct {
	root string
	// run returns a command's output.
	run func(ctx context.Context, words ...string) (string, error)
}

func thisHost() host { return host{root: "/", run: run} }

func run(ctx context.Context, words ...string) (string, error) {
	c := exec.CommandContext(ctx, words[0], words[1:]...)
	c.Env = append(os.Environ(), "LC_ALL=C")
	out, err := c.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("run `%s`: %w: %s", command(words...), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// read returns a file's text, or "" if it cannot be read.
func (h host) read(path string) string {
	text, _ := os.ReadFile(filepath.Join(h.root, path))
	return string(text)
}

// Apply runs steps, and stops at the first that fails.
func Apply(ctx context.Context, steps []Step) error { return thisHost().apply(ctx, steps) }

func (h host) apply(ctx context.Context, steps []Step) (err error) {
	for _, s := range steps {
		if s.Command != nil {
			_, err = h.run(ctx, s.Command...)
		} else {
			err = h.editFile(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// editFile checks the new text before it replaces the file, because a firewall that does not load leaves the
// machine open.
func (h host) editFile(ctx context.Context, s Step) error {
	path := filepath.Join(h.root, s.Path)
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := s.edit(string(old))
	switch text {
	case string(old):
		return nil
	case "":
		return os.Remove(path)
	}
	if s.check != nil {
		draft := path + ".muster-draft"
		if err := os.WriteFile(draft, []byte(text), 0o600); err != nil {
			return err
		}
		_, err := h.run(ctx, append(slices.Clone(s.check), draft)...)
		if err := errors.Join(err, os.Remove(draft)); err != nil {
			return fmt.Errorf("%s was not changed, because it would not load: %w", s.Path, err)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return durable.RewriteFile(path, []byte(text), 0o600)
}

// missingLines returns those of the lines that the text lacks.
func missingLines(text string, lines []string) []string {
	present := strings.Split(text, "\n")
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(present, line) })
}

// appendLines returns an edit that appends the lines that a file lacks.
func appendLines(lines ...string) func(string) string {
	return func(text string) string {
		for _, line := range missingLines(text, lines) {
			if text != "" && !strings.HasSuffix(text, "\n") {
				text += "\n"
			}
			text += line + "\n"
		}
		return text
	}
}

// strip returns the step that removes the matching lines from a file, if it has any.
func (h host) strip(path string, lines *regexp.Regexp) []Step {
	if !lines.MatchString(h.read(path)) {
		return nil
	}
	return []Step{{Path: path, Summary: "remove Muster's lines", edit: func(text string) string { return lines.ReplaceAllString(text, "") }}}
}
