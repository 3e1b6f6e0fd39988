package cmdline

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/stats"
)

// -q prints only the result, and -v also prints the API calls.
func TestVerbosity(t *testing.T) {
	for flag, want := range map[string]string{"": "a note\n", "-q": "", "-v": "a note\ncalled 192.0.2.1:6442: /Service/Method, 3ms, OK\n"} {
		root := &cobra.Command{Use: "root", RunE: func(*cobra.Command, []string) error { return nil }}
		root.AddCommand(&cobra.Command{Use: "sub", Run: func(c *cobra.Command, _ []string) {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "a note")
			_, _ = fmt.Fprintln(c.OutOrStdout(), "the result")
			if handler := callTracerFor(c); handler != nil {
				ctx := handler.TagRPC(c.Context(), &stats.RPCTagInfo{FullMethodName: "/Service/Method"})
				handler.HandleRPC(ctx, &stats.OutHeader{RemoteAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 6442}})
				handler.HandleRPC(ctx, &stats.End{BeginTime: time.Unix(1, 0), EndTime: time.Unix(1, 3e6)})
			}
		}})
		AddVerbosityFlags(root)
		var out, notes bytes.Buffer
		root.SetOut(&out)
		root.SetErr(&notes)
		root.SetArgs(strings.Fields("sub " + flag))
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		if notes.String() != want || out.String() != "the result\n" {
			t.Errorf("%q: %q and %q, want %q", flag, &out, &notes, want)
		}
	}
}
