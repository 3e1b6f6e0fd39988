package rest

// indenter indents JSON as json.Indent does with two spaces, but in parts. Indentation can make a deep object thousands of
// times larger, so the result must not be in memory at once.
type indenter struct {
	depth           int
	quoted, escaped bool
	// opened is set after a bracket, whose line ends unless the list or map is empty.
	opened bool
}

// append indents the first bytes of from, until to has limit bytes. It returns to and the rest of from.
func (d *indenter) append(to, from []byte, limit int) (_, rest []byte) {
	for i, c := range from {
		if len(to) >= limit {
			return to, from[i:]
		}
		if d.quoted {
			d.quoted = d.escaped || c != '"'
			d.escaped = !d.escaped && c == '\\'
			to = append(to, c)
			continue
		}
		to = d.appendUnquoted(to, c)
	}
	return to, nil
}

func (d *indenter) appendUnquoted(to []byte, c byte) []byte {
	if c == ' ' || c == '\t' || c == '\r' || c == '\n' {
		return to
	}
	closes := c == '}' || c == ']'
	if closes {
		d.depth--
	}
	if closes != d.opened {
		to = d.newline(to)
	}
	d.opened = c == '{' || c == '['
	d.quoted = c == '"'
	to = append(to, c)
	switch {
	case d.opened:
		d.depth++
	case c == ',':
		to = d.newline(to)
	case c == ':':
		to = append(to, ' ')
	}
	return to
}

func (d *indenter) newline(to []byte) []byte {
	to = append(to, '\n')
	for range d.depth {
		to = append(to, "  "...)
	}
	return to
}
