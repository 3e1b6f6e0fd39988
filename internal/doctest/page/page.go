// Package page parses the project's Markdown for the tests that check the documentation.
package page

import (
	"os"
	"regexp"
	"strings"
)

// Text is a part of a page, with the number of its first line.
type Text struct {
	Line int
	Text string
}

// Block is a fenced block of code.
type Block struct {
	Text
	// Language is the word after the opening fence.
	Language string
	// Section is the anchor of the heading above.
	Section string
}

// Page is a parsed Markdown file.
type Page struct {
	Blocks []Block
	// Code holds the code spans outside blocks, and Links the targets of links.
	Code, Links []Text
	// Anchors are the link anchors of the headings.
	Anchors map[string]bool
}

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`^#+ +(.*)$`)
	unnamed  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Read reads a file.
func Read(path string) (*Page, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Parse(string(content)), nil
}

// Parse reads the text of a page.
func Parse(text string) *Page {
	p := &Page{Anchors: map[string]bool{}}
	var prose strings.Builder // Each line of a code block becomes an empty line.
	var block *Block
	number, section := 0, ""
	for line := range strings.Lines(text) {
		number++
		fence, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && block == nil:
			language, _, _ := strings.Cut(fence, " ")
			block = &Block{Line: number + 1, Language: language, Section: section}
		case isFence:
			p.Blocks, block = append(p.Blocks, *block), nil
		case block != nil:
			block.Text.Text += line
		default:
			if h := heading.FindStringSubmatch(strings.TrimSpace(line)); h != nil {
				section = anchor(h[1])
				p.Anchors[section] = true
			}
			prose.WriteString(strings.TrimSuffix(line, "\n"))
		}
		prose.WriteByte('\n')
	}
	p.Code = find(codeSpan, prose.String())
	p.Links = find(link, codeSpan.ReplaceAllStringFunc(prose.String(), blank))
	return p
}

// blank removes everything but newlines, so that line numbers stay correct.
func blank(s string) string { return strings.Repeat("\n", strings.Count(s, "\n")) }

// anchor names a heading as GitHub does.
func anchor(heading string) string {
	return strings.ReplaceAll(unnamed.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func find(pattern *regexp.Regexp, text string) []Text {
	var out []Text
	for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
		out = append(out, Text{
			Line: 1 + strings.Count(text[:at[0]], "\n"),
			Text: strings.Join(strings.Fields(text[at[2]:at[3]]), " "),
		})
	}
	return out
}
