package serieslimit_test

import (
	"testing"

	"github.com/musterhq/muster/internal/compat/serieslimit"
)

func TestReleasedMessages(t *testing.T) {
	for message, want := range map[string]bool{
		"metrics history limit exceeded: a query may read 64 MiB; select fewer series or a shorter time range": true,
		"grpc: received message larger than max (5000000 vs. 4194304)":                                         false,
	} {
		if got := serieslimit.IsExceeded(message); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}
