package server

import (
	"errors"
	"strings"
	"testing"
)

func TestStatusLineNamesTheCauseAndTheRemedy(t *testing.T) {
	peers, full := []string{"10.0.0.2:6442"}, errors.New("free space there")
	for _, c := range []struct{ got, want string }{
		{describeOutage(true, peers, nil), ""},
		{describeOutage(false, nil, nil), ""}, // The only server is starting.
		{describeOutage(false, peers, nil), "cannot reach a quorum. Start the other servers (10.0.0.2:6442)"},
		{describeOutage(false, nil, full), "small changes: free space there"},
		{describeOutage(true, nil, full), "small changes: free space there"},
	} {
		if (c.got == "") != (c.want == "") || !strings.Contains(c.got, c.want) {
			t.Errorf("the status line is %q, want %q", c.got, c.want)
		}
	}
}
