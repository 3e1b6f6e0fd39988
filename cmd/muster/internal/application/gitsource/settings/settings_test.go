package settings_test

import (
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

func TestRoundTrip(t *testing.T) {
	want := settings.Settings{URL: "git@example.com:shop", Ref: "1.10", Paths: []string{"./stacks/*/"}}
	configMap := &corev1.ConfigMap{Data: map[string]string{
		settings.Key:         want.Encode(),
		settings.RequestsKey: settings.Requests{ID: 3}.Encode(),
	}}
	got, err := settings.Of(configMap)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	requests, err := settings.RequestsOf(configMap)
	if err != nil || requests.NextID(gitstatus.Status{}) != 4 || requests.NextID(gitstatus.Status{Accepted: 7}) != 8 {
		t.Errorf("got %+v, %v", requests, err)
	}
}

func TestInvalidSettings(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "URL is missing",
		"{url: u, future: true}":     "unknown field",
		"{url: u, interval: -1s}":    "at least",
		"{url: u, paths: [a/../..]}": "outside",
		"{url: u, paths: [/etc]}":    "outside",
		"{url: u, paths: ['a/**']}":  "not supported",
		"{url: u, paths: ['a/[']}":   "syntax",
	} {
		_, err := settings.Of(&corev1.ConfigMap{Data: map[string]string{settings.Key: text}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
