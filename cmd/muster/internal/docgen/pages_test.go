package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/internal/doctest/page"
)

const root = "../../../.."

// pages returns the user documentation: the root's and the SDK's pages, and everything under docs.
func pages(t *testing.T) map[string]*page.Page {
	t.Helper()
	tree := os.DirFS(root)
	names, _ := fs.Glob(tree, "*.md") // The patterns are valid.
	sdk, _ := fs.Glob(tree, "sdk/*.md")
	err := fs.WalkDir(tree, "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]*page.Page{}
	for _, name := range append(names, sdk...) {
		if out[name], err = page.Read(filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// TestCommandsInPages fails for commands, flags and keys of muster.yaml that do not exist.
func TestCommandsInPages(t *testing.T) {
	for name, p := range pages(t) {
		for _, code := range p.Code {
			if err := checkCode(code.Text); err != nil && !(name == "CHANGELOG.md" && errors.Is(err, errAlias)) {
				t.Errorf("%s:%d: %v", name, code.Line, err)
			}
		}
		for _, block := range p.Blocks {
			if strings.HasPrefix(block.Text.Text, "# /etc/muster/muster.yaml") {
				if err := checkConfig(t, block.Text.Text); err != nil {
					t.Errorf("%s:%d: %v", name, block.Line, err)
				}
				continue
			}
			for i, line := range strings.Split(strings.ReplaceAll(block.Text.Text, "\\\n", ""), "\n") {
				if err := checkLine(line); err != nil {
					t.Errorf("%s:%d: %v", name, block.Line+i, err)
				}
			}
		}
	}
}

var commandTree = sync.OnceValue(func() *cobra.Command {
	c := cli.Command()
	c.InitDefaultHelpCmd()
	c.InitDefaultCompletionCmd()
	return c
})

// checkCode checks inline code, which may be a command or a single flag.
func checkCode(code string) error {
	if !strings.HasPrefix(code, "--") {
		return checkLine(code)
	}
	flag := strings.TrimLeft(regexp.MustCompile(`^[\w-]+`).FindString(code), "-")
	if flag != "help" && !known(commandTree(), flag) {
		return fmt.Errorf("%s: muster has no such flag; write another program's flag after that program's name", code)
	}
	return nil
}

func known(c *cobra.Command, flag string) bool {
	if c.Flags().Lookup(flag) != nil || c.PersistentFlags().Lookup(flag) != nil {
		return true
	}
	for _, below := range c.Commands() {
		if known(below, flag) {
			return true
		}
	}
	return false
}

// checkConfig makes muster start read a file. An unknown key at the end prevents the start, and
// is reported only if all earlier keys are valid.
func checkConfig(t *testing.T, text string) error {
	t.Helper()
	file := filepath.Join(t.TempDir(), "muster.yaml")
	if err := os.WriteFile(file, []byte(text+"nosuch: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for _, service := range []string{"start", "agent"} { // Some keys are only for a node without a server.
		code := cli.Main(cli.Command(), []string{service, "--config", file}, io.Discard, &said)
		if code != 0 && strings.Contains(said.String(), "unknown key nosuch") {
			return nil
		}
	}
	return errors.New(said.String())
}

// command matches a muster invocation, up to the next shell or table delimiter.
var command = regexp.MustCompile(`(?:^|[$|;&(] *|\w# +|sudo )muster((?: +[^ |;&<>#)]+)*)`)

func checkLine(line string) error {
	var errs []error
	for _, found := range command.FindAllStringSubmatch(line, -1) {
		// Two spaces separate a command from its description.
		words, _, _ := strings.Cut(strings.TrimSpace(found[1]), "  ")
		if err := checkWords(strings.Fields(words)); err != nil {
			errs = append(errs, fmt.Errorf("muster %s: %w", words, err))
		}
	}
	return errors.Join(errs...)
}

var errAlias = errors.New("an alias that the help does not list")

func checkWords(words []string) error {
	c := commandTree()
	words = cli.ComposeArguments(c, words)
	for i, word := range words {
		name, _, _ := strings.Cut(word, "=")
		switch {
		case word == "--" || word[0] == '[' || strings.Trim(word, ".…") == "":
			return nil
		case strings.HasPrefix(name, "--"):
			if name != "--help" && flagOf(c, func(flags *pflag.FlagSet) *pflag.Flag { return flags.Lookup(name[2:]) }) == nil {
				return fmt.Errorf("no flag %s", name)
			}
		case strings.HasPrefix(name, "-") && name != "-":
			if flagOf(c, func(flags *pflag.FlagSet) *pflag.Flag { return flags.ShorthandLookup(name[1:2]) }) == nil {
				return fmt.Errorf("no flag %s", name)
			}
		case strings.HasSuffix(c.Use, " VERSION") && (word == strings.ToUpper(word) || strings.ContainsAny(word, "/0123456789")): // a version, a placeholder or a file
		case strings.Contains(c.Use, "[ID ") && strings.ContainsAny(word, "/0123456789"): // an ID or an object
		case strings.Contains(c.Use, "| KIND |") && word == "applications":
		case c.HasSubCommands() && (i == 0 || !strings.HasPrefix(words[i-1], "-")): // no flag's value
			below, _, err := c.Find([]string{word})
			if err != nil || below == c {
				return fmt.Errorf("no command %s", word)
			}
			if below.Hidden {
				return fmt.Errorf("%s is %w", word, errAlias)
			}
			c = below
		}
	}
	return nil
}

func TestCheckConfig(t *testing.T) {
	for text, right := range map[string]bool{
		"log-level: warn\n": true, "node-labels:\n  zone: a\n": true, "log-levl: warn\n": false, "non-voter: perhaps\n": false,
	} {
		if err := checkConfig(t, text); err == nil != right {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestCheckCode(t *testing.T) {
	for code, right := range map[string]bool{
		"muster": true, "muster member remove NAME": true, "sudo muster doctor -o json": true, "first# muster start --join TOKEN": true,
		"muster start    # muster nosuch": true, "muster image load a.tar && muster image list": true, "--data-dir /srv": true, "apt install muster": true,
		"muster nosuch": false, "muster member nosuch": false, "muster member --nosuch": false, "true; muster doctor -x": false, "--nosuch": false,
		"muster node ls": false,
	} {
		if err := checkCode(code); err == nil != right {
			t.Errorf("%s: %v", code, err)
		}
	}
}

func flagOf(c *cobra.Command, look func(*pflag.FlagSet) *pflag.Flag) *pflag.Flag {
	if f := look(c.Flags()); f != nil {
		return f
	}
	return look(c.InheritedFlags())
}

// TestLinksInPages fails for links, files, make's targets and tests that do not exist.
func TestLinksInPages(t *testing.T) {
	all := pages(t)
	var makefile string
	for _, name := range []string{"Makefile", "scripts/suites.mk", "scripts/suites/shared.mk"} {
		content, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		makefile += "\n" + string(content)
	}
	tests := testNames(t)
	for name, p := range all {
		for _, link := range p.Links {
			if err := checkLink(all, name, link.Text); err != nil {
				t.Errorf("%s:%d: %v", name, link.Line, err)
			}
		}
		for _, code := range p.Code {
			words := strings.Fields(code.Text)
			switch first := words[0]; {
			case first == "make" && len(words) > 1 && !strings.Contains(makefile, "\n"+words[1]+":"):
				t.Errorf("%s:%d: the Makefile has no target %s", name, code.Line, words[1])
			case testName.MatchString(first) && !tests[first] && name != "docs/reference/dashboard-api.md": // It lists RPCs.
				t.Errorf("%s:%d: there is no test %s", name, code.Line, first)
			case path.MatchString(first):
				if found, err := filepath.Glob(filepath.Join(root, first)); err != nil || len(found) == 0 {
					t.Errorf("%s:%d: there is no file %s", name, code.Line, first)
				}
			}
		}
	}
}

var (
	testName = regexp.MustCompile(`^Test[A-Z]\w+$`)
	function = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	// path is one of the source tree.
	path = regexp.MustCompile(`^(agent|cmd|deploy|docs|integration|internal|proto|results|scripts|sdk|services)/`)
)

func checkLink(all map[string]*page.Page, from, link string) error {
	if strings.Contains(link, "://") {
		return nil
	}
	file, anchor, _ := strings.Cut(link, "#")
	target := from
	if file != "" {
		target = filepath.Join(filepath.Dir(from), file)
	}
	if _, err := os.Stat(filepath.Join(root, target)); err != nil {
		return fmt.Errorf("%s is a broken link", link)
	}
	if anchor != "" && (all[target] == nil || !all[target].Anchors[anchor]) {
		return fmt.Errorf("%s has no heading %s", target, anchor)
	}
	return nil
}

func testNames(t *testing.T) map[string]bool {
	t.Helper()
	out := map[string]bool{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (entry.Name() == "build" || entry.Name() == "bin" || entry.Name() == ".git") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		content, err := os.ReadFile(path)
		for _, found := range function.FindAllSubmatch(content, -1) {
			out[string(found[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestIndexListsEveryPage(t *testing.T) {
	all := pages(t)
	listed := map[string]bool{"docs/README.md": true}
	for _, link := range all["docs/README.md"].Links {
		listed[filepath.Join("docs", link.Text)] = true
	}
	// The commands' pages have their own index.
	for _, link := range all["docs/reference/"+commandIndexPage].Links {
		if filepath.Dir(link.Text) == commandsDir {
			listed[filepath.Join("docs/reference", link.Text)] = true
		}
	}
	for name := range all {
		if strings.HasPrefix(name, "docs/") && !listed[name] {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}
