package main

import (
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/model/metakey"
)

const annotationsIntro = `<!-- Generated from internal/model/metakey by go generate ./cmd/muster/internal/docgen. Do not edit. -->

# Annotations and labels

This page lists all annotations, labels and other names in the domains ` + "`muster.io`, `muster-compose` and `muster-restore`" + `.
Names are case-sensitive. A key for a Pod also works in a workload's pod template.

If you create or update an object with a ` + "`muster.io`" + ` key that is unknown, or that has no effect on that object, the API server returns a
warning that names the right key and object. To check a manifest, run
` + "`kubectl apply --dry-run=server --warnings-as-errors -f FILE`" + `.
`

func annotationsPage() string {
	var settable, internal, other strings.Builder
	for _, key := range metakey.Keys() {
		kinds := strings.Join(key.Kinds(), ", ")
		if kinds == "" {
			kinds = "Any kind"
		}
		name := "`" + key.Name + "`"
		if key.Form != metakey.Annotation && key.Form != metakey.Value {
			name += " (" + string(key.Form) + ")"
		}
		switch {
		case !key.Internal:
			fmt.Fprintf(&settable, "| %s | %s | %s | [%s](../%s) |\n", name, kinds, key.Values, key.Meaning, key.Page)
		case key.Form == metakey.Annotation || key.Form == metakey.Label:
			fmt.Fprintf(&internal, "| %s | %s | %s |\n", name, kinds, key.Meaning)
		default:
			fmt.Fprintf(&other, "| %s | %s | %s |\n", name, kinds, key.Meaning)
		}
	}
	return annotationsIntro +
		"\n## Keys that you set\n\nOnly an administrator can annotate a PersistentVolume. To protect the volume of a PVC, choose a\n" +
		"[StorageClass with the corresponding parameters](../how-to/volume-standby.md#request-a-standby).\n\n" +
		"| Key | Set on | Value | Purpose |\n|---|---|---|---|\n" + settable.String() +
		"\n## Keys that Muster writes\n\nDo not put these keys in a manifest.\n\n| Key | Object | Meaning |\n|---|---|---|\n" + internal.String() +
		"\n## Classes, types, conditions and finalizers\n\n| Name | Object | Meaning |\n|---|---|---|\n" + other.String()
}
