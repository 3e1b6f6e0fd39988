package project

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Settings are the parts of a source's settings and requests that its page shows.
type Settings struct {
	URL       string `json:"url"`
	Ref       string `json:"ref"`
	Request   int64  `json:"id"`
	Suspended bool   `json:"suspended"`
}

// SettingsOf reads the ConfigMap of a source.
func SettingsOf(configMap *corev1.ConfigMap) (s Settings) {
	for _, key := range []string{"settings", "requests"} {
		_ = bounded.UnmarshalYAML([]byte(configMap.Data[key]), &s) // The runner reports invalid settings.
	}
	s.URL = message(withoutCredentials(s.URL))
	s.Ref = word(s.Ref)
	return s
}

// withoutCredentials protects a password that a user has written into the settings, although the runner rejects it.
func withoutCredentials(address string) string {
	if !strings.Contains(address, "://") { // USER@HOST:PATH
		user := address[:strings.LastIndex(address, "@")+1]
		if strings.Contains(user, ":") {
			return address[len(user):]
		}
		return address
	}
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	public := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}
	if u.Scheme == "ssh" && u.User != nil {
		public.User = url.User(u.User.Username())
	}
	return public.String()
}

// Source is a Git source.
type Source struct {
	Key
	Settings Settings
	Status   gitstatus.Status
	// RunnerDown is true if the runner is known to be absent or failing.
	RunnerDown bool
}

func (s *Source) summary() gitstatus.Summary {
	return s.Status.Summarize(gitstatus.Circumstances{
		Suspended:  s.Settings.Suspended,
		Request:    s.Settings.Request,
		RunnerDown: s.RunnerDown,
	})
}

// Condition is never worse than degraded, because the deployed workloads keep running.
func (s *Source) Condition() Condition {
	switch s.summary() {
	case gitstatus.SourceSuspended:
		return Condition{inactive, "SyncSuspended"}
	case gitstatus.SourceNotRunning:
		return Condition{degraded, "NotSyncing"}
	case gitstatus.SourceFailed:
		return Condition{degraded, "SyncFailed"}
	case gitstatus.SourceSyncing:
		return Condition{progressing, "Syncing"}
	}
	return Condition{healthy, "Deployed"}
}

// Deploys reports whether the objects of a target belong to the source.
func (s *Source) Deploys(t gitstatus.Target) bool {
	// A target that conflicts within its source has no digest, and keeps its objects.
	hasLostToRival := t.Digest != "" && t.Failure != nil && t.Failure.Cause == gitstatus.CauseConflict
	if t.State == gitstatus.Vanished || hasLostToRival {
		return false
	}
	return t.Inventory != "" || s.projectOf(t) != Key{}
}

func (s *Source) projectOf(t gitstatus.Target) Key {
	if t.Kind != gitstatus.Compose || t.Project == "" || !gitstatus.Reaches(s.Namespace, t.Namespace) {
		return Key{}
	}
	return Key{Compose, t.Namespace, t.Project}
}

// applicationOf returns the zero value for a target that has no objects.
func (s *Source) applicationOf(t gitstatus.Target) Key {
	if t.Kind != gitstatus.Compose && t.Inventory != "" {
		return Key{Manifests, s.Namespace, t.Inventory}
	}
	return s.projectOf(t)
}

// paths returns the targets' paths in order. A namespace's users can write a status with more than the runner allows.
func (s *Source) paths() []string {
	paths := slices.Sorted(maps.Keys(s.Status.Targets))
	return paths[:min(len(paths), gitstatus.MaxTargets)]
}

// Markers select the objects that the source deploys.
func (s *Source) Markers() (markers []*viewv1.Marker) {
	for _, path := range s.paths() {
		t := s.Status.Targets[path]
		if !s.Deploys(t) {
			continue
		}
		marker := &viewv1.Marker{Key: inventorymeta.Annotation, Value: t.Owner(s.Namespace).Inventory}
		switch {
		case s.projectOf(t) != Key{}:
			marker = s.projectOf(t).Marker()
		case s.Namespace != gitstatus.AdminNamespace:
			marker.Namespace = s.Namespace
		}
		markers = append(markers, marker)
	}
	return markers
}

// Describe returns the source for its own page, or for one of its applications.
func (s *Source) Describe(page Key) *viewv1.GitSource {
	described := &viewv1.GitSource{
		Source:  s.Reference(),
		Url:     s.Settings.URL,
		Ref:     s.Settings.Ref,
		Commit:  word(s.Status.Commit.ID),
		Subject: message(s.Status.Commit.Subject),
		State:   string(s.summary()),
		Health:  s.Condition().Health,
	}
	if s.Status.Failure != nil {
		described.Failure = message(s.Status.Failure.Summary())
	}
	for _, path := range s.paths() {
		t := s.Status.Targets[path]
		if page == s.Key || (page == s.applicationOf(t) && s.Deploys(t)) {
			described.Targets = append(described.Targets, s.describeTarget(path, t))
		}
	}
	return described
}

func (s *Source) describeTarget(path string, t gitstatus.Target) *viewv1.GitTarget {
	described := &viewv1.GitTarget{
		Path:   path,
		Kind:   string(t.Kind),
		State:  string(t.State),
		Health: healthy,
		Commit: t.Commit,
		Held:   uint32(max(t.HeldCount, 0)),
	}
	switch {
	case t.HasFailed():
		described.Health = degraded
	case t.State.Busy():
		described.Health = progressing
	case t.State == gitstatus.Vanished:
		described.Health = inactive
	}
	if t.Failure != nil {
		described.Messages = append(described.Messages, t.Failure.Summary())
	}
	if t.State.Busy() && t.Progress != "" {
		described.Messages = append(described.Messages, t.Progress)
	}
	described.Messages = append(described.Messages, t.Warnings...)
	if s.projectOf(t) != (Key{}) {
		described.Project = s.projectOf(t).Reference()
	}
	if s.applicationOf(t) != (Key{}) {
		described.Application = s.applicationOf(t).Reference()
	}
	return described
}
