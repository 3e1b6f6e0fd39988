package main

import (
	"regexp"
	"slices"
	"strings"
)

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// sectionEnd matches the next heading of a version or of a section.
	sectionEnd = regexp.MustCompile(`(?m)^#{2,3} `)
	// leadingName matches the flag, key or declaration at the start of code, such as "--ttl 1h", "overlay: vxlan" or "sdk.Dial(config)".
	leadingName = regexp.MustCompile(`^[\w./-]+`)
)

// steps has the names that the changelog's upgrade steps mention.
type steps map[string]bool

// cover reports whether a change has an upgrade step.
func (s steps) cover(c change) bool {
	return s[c.subject] || slices.ContainsFunc(c.aliases, func(alias string) bool { return s[alias] })
}

// upgradeSteps reads the section "Upgrade from VERSION" of a changelog. That heading stays when "Unreleased" gets its version.
func upgradeSteps(changelog, version string, released []command) steps {
	_, section, _ := strings.Cut(changelog, "\n### Upgrade from "+version+"\n")
	section = sectionEnd.Split(section, 2)[0]
	found := steps{}
	for _, match := range codeSpan.FindAllStringSubmatch(section, -1) {
		words := strings.Fields(match[1])
		path := commandIn(words, released)
		if path == "" {
			found[leadingName.FindString(match[1])] = true
			continue
		}
		flags := slices.DeleteFunc(words, func(word string) bool { return !strings.HasPrefix(word, "--") })
		for _, flag := range flags {
			found[path+" "+leadingName.FindString(flag)] = true
		}
		if len(flags) == 0 { // A step for a flag does not excuse the removal of its command.
			found[path] = true
		}
	}
	return found
}

// commandIn returns the path of the command that a command line runs, or "".
func commandIn(words []string, commands []command) string {
	for n := len(words); n > 0; n-- {
		path := strings.Join(words[:n], " ")
		if slices.ContainsFunc(commands, func(c command) bool { return c.Path == path }) {
			return path
		}
	}
	return ""
}
