// Package columns aligns the tables that commands print.
package columns

import (
	"io"
	"text/tabwriter"
)

// NewWriter returns a writer that aligns tab-separated columns. The caller must flush it.
func NewWriter(out io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(out, 0, 0, 3, ' ', 0) }
