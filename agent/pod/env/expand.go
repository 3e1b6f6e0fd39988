package env

import (
	"fmt"
	"strings"
)

// maxArgBytes is Linux's limit for a program's arguments, and for its environment. Without it, a few
// variables that refer to each other could expand to any size.
const maxArgBytes = 6 << 20

// Expand replaces $(NAME) with its value and $$ with $, and leaves unknown references unchanged, as
// Kubernetes does in commands, arguments and variables. It stops beyond maxArgBytes, and the caller rejects
// such a result.
func Expand(s string, lookup func(string) (string, bool)) string {
	var out strings.Builder
	for i := 0; i < len(s) && out.Len() <= maxArgBytes; i++ {
		if s[i] != '$' || i+1 == len(s) {
			out.WriteByte(s[i])
			continue
		}
		switch s[i+1] {
		case '$':
			out.WriteByte('$')
			i++
		case '(':
			end := strings.IndexByte(s[i+2:], ')')
			if end < 0 {
				out.WriteByte('$')
				continue
			}
			name := s[i+2 : i+2+end]
			if value, ok := lookup(name); ok {
				out.WriteString(value)
			} else {
				out.WriteString("$(" + name + ")")
			}
			i += 2 + end
		default:
			out.WriteByte('$')
		}
	}
	return out.String()
}

// ExpandAll expands a command or its arguments.
func ExpandAll(list []string, lookup func(string) (string, bool)) ([]string, error) {
	var out []string
	size := 0
	for _, s := range list {
		s = Expand(s, lookup)
		size += len(s) + 1
		if size > maxArgBytes {
			return nil, fmt.Errorf("the command and its arguments exceed the Linux limit of %d MiB", maxArgBytes>>20)
		}
		out = append(out, s)
	}
	return out, nil
}
