package harness

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
)

// Step is one call of kubectl and what it must print.
type Step struct {
	// Args are cut at spaces; what is in single quotes stays whole.
	Args  string
	Stdin string
	// Want is a regular expression over both streams, in which two spaces match any
	// number of them, as kubectl aligns its columns.
	Want string
	// Old is what a kubectl of 2020 prints where that is something else.
	Old string
	// New is for a step that such a kubectl cannot take.
	New bool
	// Fails is for a call that must end with an error; OldFails where it must by such
	// a kubectl alone.
	Fails, OldFails bool
	// Poll repeats the call until its outcome is the wanted one, for what controllers do later.
	Poll bool
}

// Kubectl is a binary of kubectl and how it is called.
type Kubectl struct {
	Path string
	// Old says that it is Debian's, of 2020.
	Old bool
	// Args come before a step's own; Env is added to this process's.
	Args, Env []string
	// Names are put in place of words in steps, in pairs as strings.NewReplacer
	// takes them.
	Names []string
}

// KubectlAs returns OwnKubectl for the user of a kubeconfig file.
func KubectlAs(kubeconfig string) Kubectl {
	return Kubectl{Path: OwnKubectl(), Args: []string{"--kubeconfig", kubeconfig}}
}

// Do takes a step. The test ends when the outcome is another one.
func (k Kubectl) Do(t *testing.T, s Step) {
	t.Helper()
	if err := k.Try(t, s); err != nil {
		t.Fatal(err)
	}
}

// Try takes a step and returns how the outcome is another one.
func (k Kubectl) Try(t *testing.T, s Step) error {
	if s.New && k.Old {
		return nil
	}
	names := strings.NewReplacer(k.Names...)
	text := s.Want
	if k.Old && s.Old != "" {
		text = s.Old
	}
	want, err := regexp.Compile(strings.ReplaceAll(names.Replace(text), "  ", " +"))
	if err != nil {
		return fmt.Errorf("kubectl %s: %w", s.Args, err)
	}
	attempt := func() error {
		return k.attempt(t, names.Replace(s.Args), names.Replace(s.Stdin), want, s.Fails || (k.Old && s.OldFails))
	}
	if s.Poll {
		err = poll.Until(t.Context(), attempt)
	} else {
		err = attempt()
	}
	if err != nil {
		return fmt.Errorf("kubectl %s: %w", s.Args, err)
	}
	return nil
}

// Output returns what kubectl writes to its standard output. It must succeed.
func (k Kubectl) Output(t *testing.T, args ...string) string {
	t.Helper()
	out, err := output(k.Command(t, args...))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Command is a call that was not made yet; it ends with the test.
func (k Kubectl) Command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), k.Path, slices.Concat(k.Args, withTimeout(args))...)
	// kubectl exits soon, and a third of its CPU time would be garbage collection.
	cmd.Env = append(cmd.Environ(), "GOGC=off", "GOMEMLIMIT=512MiB")
	cmd.Env = append(cmd.Env, k.Env...)
	return cmd
}

func (k Kubectl) attempt(t *testing.T, args, stdin string, want *regexp.Regexp, fails bool) error {
	out, err := run(k.Command(t, split(args)...), stdin)
	switch {
	case fails && err == nil:
		return fmt.Errorf("succeeded, should fail:\n%s", out)
	case !fails && err != nil:
		return err
	case fails && !errors.As(err, new(*exec.ExitError)):
		return err // it did not run, or not to its end
	case !want.MatchString(out):
		return fmt.Errorf("printed\n%s\nnot %s", out, want)
	}
	return nil
}

// split cuts at spaces outside single quotes.
func split(s string) []string {
	var words []string
	for i, part := range strings.Split(s, "'") {
		if i%2 == 1 {
			words = append(words, part)
			continue
		}
		words = append(words, strings.Fields(part)...)
	}
	return words
}

// withTimeout gives poll.Limit to a kubectl command that waits, unless the command has a timeout.
// By default, wait gives up after 30 seconds and the other commands never do.
func withTimeout(args []string) []string {
	verb := args
	for len(verb) > 1 && slices.Contains([]string{"-n", "--server"}, verb[0]) {
		verb = verb[2:]
	}
	if !waits.MatchString(strings.Join(verb, " ")) || slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--timeout") }) {
		return args
	}
	return append(slices.Clone(args), "--timeout="+poll.Limit.String())
}

var waits = regexp.MustCompile(`^(wait|delete|drain|rollout status) `)
