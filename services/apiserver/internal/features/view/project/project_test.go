package project_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

func TestFailedRequestsChangeTheStatusButNotTheCount(t *testing.T) {
	failures := project.Condition{Health: viewv1.Health_HEALTH_PROGRESSING, Status: "<1% errors"}
	var tally project.Tally
	tally.Add(project.Service{Condition: failures, Ready: true})
	tally.Add(project.Service{Health: viewv1.Health_HEALTH_HEALTHY, Ready: true})
	got := tally.Condition(project.ReleaseCondition("deployed"))
	if got != failures || tally.Services().Text() != "2/2" {
		t.Errorf("got %v with %s ready, want %v with 2/2", got, tally.Services(), failures)
	}
}

func TestURLHasNoCredentials(t *testing.T) {
	for address, want := range map[string]string{
		"git@example.com:a.git":                   "git@example.com:a.git",
		"git:hunter2@example.com:a.git":           "example.com:a.git",
		"ssh://git:hunter2@example.com:22/a.git":  "ssh://git@example.com:22/a.git",
		"https://hunter2@example.com/a?t=hunter2": "https://example.com/a",
		"https://me:hunter/2@example.com/a":       "",
	} {
		got := project.SettingsOf(&corev1.ConfigMap{Data: map[string]string{"settings": "url: " + address}}).URL
		if got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestParseReleaseName(t *testing.T) {
	for suffix, want := range map[string]string{"a.v2.v10": "a.v2", "a.v1": "a", "a": "", ".v1": "", "a.vx": "", "a.v99999999999": ""} {
		got, revision := project.ParseReleaseName(project.ReleasePrefix + suffix)
		if got != want || (revision == 0) != (want == "") {
			t.Errorf("%s: got %q at revision %d, want %q", suffix, got, revision, want)
		}
	}
}
