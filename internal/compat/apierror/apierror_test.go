package apierror_test

import (
	"testing"

	"github.com/musterhq/muster/internal/compat/apierror"
)

func TestReleasedMessages(t *testing.T) {
	for _, test := range []struct {
		match   func(string) bool
		message string
		want    bool
	}{
		{apierror.IsNotServed, `objects of type "k8s.io.api.core.v3.Pod" are not served`, true},
		{apierror.IsNotServed, `operation 1: objects of type "x" are not served`, true},
		{apierror.IsNotServed, "nodes are not served", false},
		{apierror.IsRevoked, "rpc error: code = Unauthenticated desc = the node's certificate was revoked, or another machine has joined under its name", true},
		{apierror.IsRevoked, "the token was revoked or has expired", false},
		{apierror.DeniesMusterGroup, `User "ann" cannot list resource "history" in API group "muster.io"`, true},
		{apierror.DeniesMusterGroup, `User "ann" cannot get resource "deployments" in API group "apps"`, false},
		{apierror.NamesUnreachablePeer, "node c does not respond: connection error", true},
		{apierror.NamesUnreachablePeer, "list members: connection error", false},
	} {
		if got := test.match(test.message); got != test.want {
			t.Errorf("%s: got %t, want %t", test.message, got, test.want)
		}
	}
}

func TestTrimOperation(t *testing.T) {
	for message, want := range map[string]string{
		`operation 2: configmaps "a" already exists`: `configmaps "a" already exists`,
		`configmaps "a" already exists`:              `configmaps "a" already exists`,
		"operation 21: rejected":                     "operation 21: rejected",
	} {
		if got := apierror.TrimOperation(message, 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
