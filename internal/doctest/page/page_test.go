package page_test

import (
	"reflect"
	"testing"

	"github.com/musterhq/muster/internal/doctest/page"
)

func TestParseFindsBlocksCodeLinksAndAnchors(t *testing.T) {
	got := page.Parse("# Lost server, or `two`\n\nSee [there](docs/a.md#b) and `muster\nmembers`.\n\n```console\nfirst# `ls`\n```\n\n`[x](y)`\n")
	want := &page.Page{
		Blocks:  []page.Block{{Text: page.Text{Line: 7, Text: "first# `ls`\n"}, Language: "console", Section: "lost-server-or-two"}},
		Code:    []page.Text{{Line: 1, Text: "two"}, {Line: 3, Text: "muster members"}, {Line: 10, Text: "[x](y)"}},
		Links:   []page.Text{{Line: 3, Text: "docs/a.md#b"}},
		Anchors: map[string]bool{"lost-server-or-two": true},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
