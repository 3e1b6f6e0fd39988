package bounded

import (
	"regexp"
	"regexp/syntax"
)

const (
	// maxPatternBytes bounds the parser's work: the three bytes \pL become a table of 5 kB.
	maxPatternBytes = 16 << 10
	// MaxInstructions is the limit for a caller that needs no lower one. An instruction takes about 40 bytes, and
	// one step for each byte of the text that is matched.
	MaxInstructions = 20_000
)

// Regexp compiles a regular expression of at most limit instructions.
func Regexp(pattern string, limit int) (*regexp.Regexp, error) {
	if err := CheckRegexp(pattern, limit); err != nil {
		return nil, err
	}
	return regexp.Compile(pattern)
}

// CheckRegexp returns the error of Regexp without compiling the expression.
func CheckRegexp(pattern string, limit int) error {
	size, err := Instructions(pattern)
	if size > limit {
		return Exceeded("the regular expression %.40q is too large: it exceeds the limit of %d instructions; "+
			"use * or + instead of large repeat counts, or split it", pattern, limit)
	}
	return err
}

// Instructions estimates the size of a compiled expression, for a limit on several expressions together. Compiling first
// could allocate 128 MB. The size is 0 after an error.
func Instructions(pattern string) (int, error) {
	if len(pattern) > maxPatternBytes {
		return 0, Exceeded("the regular expression %.40q is too large: it has more than %d bytes", pattern, maxPatternBytes)
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, err
	}
	return instructions(parsed), nil
}

func instructions(r *syntax.Regexp) int {
	const runesPerInstruction = 128 // The compiler may copy a class's table for each instruction.
	n := 1
	switch r.Op {
	case syntax.OpLiteral:
		n = len(r.Rune)
	case syntax.OpCharClass:
		n += len(r.Rune) / runesPerInstruction
	}
	for _, sub := range r.Sub {
		n += instructions(sub)
	}
	if r.Op == syntax.OpRepeat {
		n *= max(r.Min, r.Max, 1)
	}
	return n
}
