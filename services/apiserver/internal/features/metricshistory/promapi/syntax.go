package promapi

import (
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/promql/parser"
)

// syntaxError extends Prometheus' error response, so that clients can point at a mistake without parsing the message.
type syntaxError struct {
	// Line and Column count from 1. Column counts Unicode code points.
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Message string `json:"message"`
}

// locate returns the parser's first error, or nil if err has no position.
func locate(err error) *syntaxError {
	all, _ := errors.AsType[parser.ParseErrors](err)
	if len(all) == 0 {
		return nil
	}
	first := all[0]
	offset := int(first.PositionRange.Start)
	if offset < 0 || offset > len(first.Query) {
		return nil
	}
	lines := strings.Split(first.Query[:offset], "\n")
	return &syntaxError{Line: len(lines), Column: utf8.RuneCountInString(lines[len(lines)-1]) + 1, Message: first.Err.Error()}
}
