package main

import "testing"

func TestCommandChanges(t *testing.T) {
	ttl := flag{Name: "ttl", Facts: []string{"defaults to 1h"}}
	before := []command{
		{Path: "muster"},
		{Path: "muster agent", Flags: []flag{{Name: "overlay", IsKey: true}, {Name: "legacy", Hidden: true}, ttl}},
		{Path: "muster create", Flags: []flag{ttl}},
		{Path: "muster gone", Flags: []flag{ttl}},
		{Path: "muster gone too"},
		{Path: "muster members", Hidden: true},
		{Path: "muster older", Hidden: true, Flags: []flag{ttl, {Name: "unnamed"}}},
	}
	after := []command{
		{Path: "muster"},
		{Path: "muster agent", Flags: []flag{{Name: "overlay", Hidden: true}}},
		{Path: "muster create", Hidden: true, Flags: []flag{{Name: "ttl", Facts: []string{"defaults to 2h"}}, {Name: "added"}}},
		{Path: "muster older"},
	}
	const (
		overlay   = "muster agent --overlay: is a configuration key in the release, but no longer"
		agentTTL  = "muster agent --ttl: removed"
		createTTL = "muster create --ttl: defaults to 1h in the release, but no longer"
		gone      = "muster gone: removed"
		olderTTL  = "muster older --ttl: removed"
	)
	changes := commandChanges(before, after, "Run `muster older --ttl 1h`, or `muster members-only`.")
	for section, want := range map[string][]string{
		"muster gone, --ttl and overlay have changed.":         {overlay, agentTTL, createTTL, gone, olderTTL},
		"`muster`, `muster agent`, `ttl`, `--ttl-max`":         {overlay, agentTTL, createTTL, gone, olderTTL},
		"`muster gone too`, `muster gone --ttl`":               {overlay, agentTTL, createTTL, gone, olderTTL},
		"Run `muster create NAME\n  --ttl=1h`.":                {overlay, agentTTL, gone, olderTTL},
		"Set `overlay: vxlan`, and remove `muster gone NAME`.": {agentTTL, createTTL, olderTTL},
		"Pass `--ttl 1h` and `--overlay`.":                     {gone},
	} {
		t.Run(section, func(t *testing.T) { expect(t, withoutSteps(changes, section, before), want...) })
	}
}
