package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// command is a command in the output of cmd/muster/internal/listflags.
type command struct {
	Path string
	// Hidden is true if the help omits the command or one of its parents.
	Hidden bool
	Facts  []string
	Flags  []flag
}

type flag struct {
	Name   string
	Hidden bool
	// IsKey is true if the flag is also a key of the configuration file.
	IsKey bool
	Facts []string
}

func readCommands(path string) (commands []command, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &commands); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return commands, nil
}

// commandChanges compares the commands and flags of the manual. Its reference pages are generated from the help, so they have
// everything that is not hidden. Another page can show a hidden command.
func commandChanges(before, after []command, shown manual) []change {
	var covered []command
	for _, c := range before {
		if c.Hidden && !shown.shows(c.Path) {
			continue
		}
		isOmitted := func(f flag) bool { return f.Hidden || (c.Hidden && !shown.linesWith(c.Path).shows("--"+f.Name)) }
		c.Flags = slices.DeleteFunc(slices.Clone(c.Flags), isOmitted)
		covered = append(covered, c)
	}
	return compare(commandItems(covered), commandItems(after))
}

func commandItems(commands []command) map[string]item {
	items := map[string]item{}
	for _, c := range commands {
		parent, _, _ := strings.CutLast(c.Path, " ")
		items[c.Path] = item{parent: parent, facts: c.Facts}
		for _, f := range c.Flags {
			described := item{parent: c.Path, aliases: []string{"--" + f.Name}, facts: f.Facts}
			if f.IsKey {
				described.aliases = append(described.aliases, f.Name)
				described.facts = slices.Concat(f.Facts, []string{"is a configuration key"})
			}
			items[c.Path+" --"+f.Name] = described
		}
	}
	return items
}
