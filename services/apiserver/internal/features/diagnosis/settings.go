package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/text/clip"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// storedSettings returns the cluster's settings without the secret keys, or none if the caller may not read them.
func storedSettings(s *scan, raft *clusterv1.ListMembersResponse) settings.Stored {
	if raft == nil {
		return settings.Stored{}
	}
	set, _ := get[corev1.ConfigMap](s, ref{configMaps, settings.Namespace, settings.Name})
	files, _ := get[corev1.ConfigMap](s, ref{configMaps, settings.Namespace, settings.FilesName})
	var members []string
	for _, member := range raft.GetMembers() {
		members = append(members, member.GetId())
	}
	return settings.Read(settings.Objects{ConfigMap: set}, settings.Objects{ConfigMap: files}).Among(members)
}

// settings reports the settings that a server cannot apply, and those that differ between servers.
func (s *serverRules) settings(raft *clusterv1.ListMembersResponse) {
	stored := storedSettings(s.scan, raft)
	for _, server := range slices.Sorted(maps.Keys(stored.Servers)) {
		failures := stored.Servers[server].Failures
		delete(failures, settings.BackupTo) // The status of the backups reports that once, with the remedy.
		for _, key := range slices.Sorted(maps.Keys(failures)) {
			s.report(&problem{
				id: identify(finding.SettingFailed, server, key), cause: finding.SettingFailed,
				title:       fmt.Sprintf("Server %s cannot apply the setting %s", server, key),
				explanation: sentence(clip.Ellipsis(failures[key], maxText)),
				next:        "Remove the cause, or change the setting.",
				command:     forAdmin("muster settings"),
			})
		}
	}
	for _, key := range stored.Differing() {
		s.report(differingSetting(key, stored.Uses(key)))
	}
}

func differingSetting(key settings.Key, uses []settings.Use) *problem {
	var parts []string
	for _, use := range uses {
		value := "another value"
		if !use.Values.Has(key.Name) {
			value = "not set"
		} else if !key.File {
			value = fmt.Sprintf("%q", clip.Ellipsis(use.Values[key.Name], maxQuote))
		}
		parts = append(parts, fmt.Sprintf("%s on %s", value, strings.Join(use.Servers, ", ")))
	}
	set := forAdmin("muster settings set " + key.Name + "=VALUE")
	if key.Name == settings.BackupTo {
		set = onCluster(advice.SetUpBackups)
	}
	return &problem{
		id: identify(finding.SettingsDiffer, key.Name), cause: finding.SettingsDiffer,
		title:       "The setting " + key.Name + " differs between the servers",
		explanation: "The setting is " + strings.Join(parts, "; ") + ". The cluster's behaviour therefore changes when a server fails or is replaced.",
		next:        "Set one value for all servers.",
		command:     set,
	}
}

// ignoredFlags notices the keys in the servers' files that an administrator's value has replaced.
func (s *noticeRules) ignoredFlags(raft *clusterv1.ListMembersResponse) {
	stored := storedSettings(s.scan, raft)
	for _, key := range settings.Keys() {
		servers := stored.Ignoring(key)
		if len(servers) == 0 {
			continue
		}
		facts := []string{key.Name}
		for _, server := range servers {
			facts = append(facts, stored.Servers[server].Flags[key.Name])
		}
		s.add(&problem{
			cause:       finding.SettingIgnored,
			title:       fmt.Sprintf("The key %s has no effect on %s", key.Name, strings.Join(servers, ", ")),
			explanation: "The cluster has another value for this setting, which takes precedence over a server's file and flags.",
			next:        "Delete the key from /etc/muster/muster.yaml. To use the files instead, unset the cluster's value.",
			command:     forAdmin("muster settings"),
		}, facts...)
	}
}
