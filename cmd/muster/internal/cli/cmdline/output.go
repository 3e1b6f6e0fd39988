package cmdline

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"
)

// OutputFlag is --output, which selects a table, JSON or YAML.
type OutputFlag struct{ format string }

// TableFormat is the default output format.
const TableFormat = "table"

// Add adds the flag to c, whose RunE must already be set.
func (f *OutputFlag) Add(c *cobra.Command) {
	f.AddFormats(c, "table, json or yaml", TableFormat, "json", "yaml")
}

// AddFormats is Add for a command that streams its own formats, of which the first is the default.
func (f *OutputFlag) AddFormats(c *cobra.Command, help string, formats ...string) {
	c.Flags().StringVarP(&f.format, "output", "o", formats[0], "output `FORMAT`: "+help)
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp)) // The flag exists.
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := OneOf("output", f.format, formats...); err != nil {
			return err // before the command contacts the cluster
		}
		return run(c, args)
	}
}

// IsTable reports whether the output is for people.
func (f *OutputFlag) IsTable() bool { return f.format == TableFormat }

// Is reports whether a format is selected.
func (f *OutputFlag) Is(format string) bool { return f.format == format }

// Print writes value in the selected format.
func (f *OutputFlag) Print(out io.Writer, value any, asTable func(io.Writer) error) error {
	if f.format == TableFormat {
		return asTable(out)
	}
	content, err := toJSON(value)
	if err == nil && f.format == "yaml" {
		content, err = yaml.JSONToYAML(content)
	}
	if err != nil {
		return fmt.Errorf("--output %s: %w", f.format, err)
	}
	_, err = fmt.Fprintln(out, string(bytes.TrimSpace(content)))
	return err
}

func toJSON(value any) ([]byte, error) {
	message, ok := value.(proto.Message)
	if !ok {
		return json.MarshalIndent(value, "", "  ")
	}
	content, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(message)
	if err != nil {
		return nil, err
	}
	var tidy bytes.Buffer // protojson's whitespace differs between builds
	err = json.Indent(&tidy, content, "", "  ")
	return tidy.Bytes(), err
}
