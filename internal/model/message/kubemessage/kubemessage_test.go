package kubemessage_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/message/kubemessage"
)

func TestReleasedMessages(t *testing.T) {
	for _, test := range []struct {
		match   func(string) bool
		message string
		want    bool
	}{
		{kubemessage.IsTerminatingCRD, "create not allowed while custom resource definition is terminating", true},
		{kubemessage.IsTerminatingCRD, `create is not supported on resources of kind "componentstatuses"`, false},
		{kubemessage.IsWebhookFailure, `Internal error occurred: failed calling webhook "a.example.com": EOF`, true},
		{kubemessage.IsWebhookFailure, "conversion webhook for example.com/v1, Kind=Widget failed: EOF", true},
		{kubemessage.IsWebhookFailure, `admission webhook "a.example.com" denied the request`, false},
		{kubemessage.IsImmutableField, `Service "web" is invalid: spec.clusterIP: Invalid value: "10.0.0.1": field is immutable`, true},
		{kubemessage.IsImmutableField, `Service "web" is invalid: spec.ports: Required value`, false},
		{kubemessage.IsUnknownPath, "the server could not find the requested resource", true},
		{kubemessage.IsUnknownPath, "the server could not find the metric requests for pods", false},
		{kubemessage.IsPullFailure, `Failed to pull image "web:1": not found`, true},
		{kubemessage.IsPullFailure, `Error: secret "db" not found`, false},
	} {
		if got := test.match(test.message); got != test.want {
			t.Errorf("%s: got %t, want %t", test.message, got, test.want)
		}
	}
}
