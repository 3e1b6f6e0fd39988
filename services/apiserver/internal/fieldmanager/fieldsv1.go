package fieldmanager

import "strings"

// appendFields writes the set whose first node is n as FieldsV1. Keys that need escaping are left to the
// library.
func appendFields(out []byte, n *node, self bool) []byte {
	out = append(out, '{')
	if self && n != nil {
		out = append(out, `".":{},`...)
	}
	for ; n != nil; n = n.next {
		out = append(out, '"', n.kind, ':')
		out = append(out, n.key...)
		out = append(out, '"', ':')
		out = appendFields(out, n.first, n.member)
		if n.next != nil {
			out = append(out, ',')
		}
	}
	return append(out, '}')
}

// plain reports whether a string needs no escaping in FieldsV1.
func plain(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || strings.IndexByte(`"\<>&`, c) >= 0 {
			return false
		}
	}
	return true
}

// parser reads FieldsV1.
type parser struct {
	text  string
	at    int
	arena *arena
}

// parseFields parses a set. It returns false if the set is not in canonical form.
func (a *arena) parseFields(text string) (*node, bool) {
	p := parser{text: text, arena: a}
	var top node
	ok := p.object(&top)
	return top.first, ok && p.at == len(text) && !top.member && top.first != nil
}

// object parses a node's children. {} means that the node is a member without children.
func (p *parser) object(into *node) bool {
	if !p.take("{") {
		return false
	}
	if p.take("}") {
		into.member = true
		return true
	}
	var children list
	if p.take(`".":{}`) {
		into.member = true
		if !p.take(",") {
			return false // It would have been written as {}.
		}
	}
	for {
		child := p.key()
		if child == nil || !p.take(":") || !p.object(child) {
			return false
		}
		if children.last != nil && compare(children.last, child) >= 0 {
			return false
		}
		children.add(child)
		if p.take("}") {
			into.first = children.first
			return true
		}
		if !p.take(",") {
			return false
		}
	}
}

func (p *parser) take(text string) bool {
	if !strings.HasPrefix(p.text[p.at:], text) {
		return false
	}
	p.at += len(text)
	return true
}

// key reads the name of a path element: "f:name", or JSON within JSON.
func (p *parser) key() *node {
	start := p.at + 3
	if start > len(p.text) || p.text[p.at] != '"' || strings.IndexByte(kinds, p.text[p.at+1]) < 0 || p.text[p.at+2] != ':' {
		return nil
	}
	kind := p.text[p.at+1]
	for i := start; i < len(p.text); i++ {
		switch c := p.text[i]; {
		case c == '"':
			p.at = i + 1
			return p.arena.new(kind, p.text[start:i])
		case c == '\\':
			// Only escaped quotes in keys and values are supported.
			if (kind != 'k' && kind != 'v') || i+1 == len(p.text) || p.text[i+1] != '"' {
				return nil
			}
			i++
		case c < ' ' || c > '~':
			return nil
		}
	}
	return nil
}
