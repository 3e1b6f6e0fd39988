// Package settings defines the settings that all servers of a cluster share, and decides which value applies on a server.
//
// A setting has the name of a server's flag. An administrator's value wins over every flag. Otherwise a server's own flag
// applies. A value that all servers have in their flags is copied to the cluster, for the servers that join later.
package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/userfile"
)

// BackupTo is the key of the backup destination. The keys backup-s3-* apply only together with it.
const BackupTo = "backup-to"

// The keys of the pod network. All servers must tell the nodes the same, so see Stored.ChooseOverlay and Stored.ChooseTrustedNetworks.
const (
	Overlay         = "overlay"
	TrustedNetworks = "trusted-networks"
)

// Values maps the names of settings to their values. A list is separated by commas. The value of a key that names a
// file is the file's content.
type Values map[string]string

// Key describes a setting.
type Key struct {
	Name string
	// File is true if the flag names a file.
	File bool
	// Secret is true if the value is stored in a Secret, and never shown.
	Secret bool
	// MayDiffer is true if different values on the servers are no mistake.
	MayDiffer bool
	// With is the key whose source also supplies this key, or empty.
	With string
	// Level is the feature level from which the cluster stores the key, if that is above level.Floor.
	Level uint32

	// normalize converts a value as typed to the stored form, which parse reads. It is nil if every byte matters.
	normalize func(value string) string
	parse     func(o *Overrides, value string) error
}

// Check returns an error if a value is invalid for the key.
func (k Key) Check(value string) error { return k.parse(new(Overrides), value) }

// Keys returns all settings, in the order of their names.
func Keys() []Key {
	keys := slices.Concat(backupKeys(), clusterKeys())
	slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return keys
}

func backupKeys() []Key {
	return []Key{
		{Name: BackupTo, parse: destination(func(d *Destination, v string) { d.Location = v })},
		{Name: "backup-s3-endpoint", With: BackupTo, parse: destination(func(d *Destination, v string) { d.Endpoint = v })},
		{Name: "backup-s3-region", With: BackupTo, parse: destination(func(d *Destination, v string) { d.Region = v })},
		{Name: "backup-s3-addressing", With: BackupTo, parse: destination(func(d *Destination, v string) { d.Addressing = v })},
		{Name: "backup-s3-ca-file", With: BackupTo, File: true, parse: destination(func(d *Destination, v string) { d.CA = v })},
		{
			Name: "backup-s3-credentials-file", With: BackupTo, File: true, Secret: true,
			parse: destination(func(d *Destination, v string) { d.Credentials = v }),
		},
		{Name: "backup-s3-credential-chain", With: BackupTo, normalize: normalizeBool, parse: parseCredentialChain},
		{Name: "backup-every", normalize: normalizeDuration, parse: into(parseDuration, func(o *Overrides) **duration { return &o.BackupEvery })},
		{Name: "backup-keep", normalize: normalizeInteger, parse: into(parseCount, func(o *Overrides) **int { return &o.BackupKeep })},
		{Name: "backup-verify-mib", normalize: normalizeInteger, parse: into(parseCount, func(o *Overrides) **int { return &o.BackupVerifyMiB })},
		{Name: "backup-volumes", normalize: normalizeBool, parse: into(parseBool, func(o *Overrides) **bool { return &o.BackupVolumes })},
	}
}

func clusterKeys() []Key {
	return []Key{
		{Name: "load-balancer-pool", normalize: normalizeList, parse: into(parsePool, func(o *Overrides) **pool { return &o.LoadBalancerPool })},
		{
			Name: Overlay, Level: level.NetworkSettings, normalize: userfile.Trim,
			parse: into(parseOverlay, func(o *Overrides) **string { return &o.Overlay }),
		},
		{
			Name: TrustedNetworks, Level: level.NetworkSettings, normalize: normalizeList,
			parse: into(parseTrusted, func(o *Overrides) **networks { return &o.TrustedNetworks }),
		},
		{Name: "disable", normalize: normalizeList, parse: into(parseComponents, func(o *Overrides) **[]string { return &o.Disable })},
		{
			Name: "terminated-pod-gc-threshold", normalize: normalizeInteger,
			parse: into(parseCount, func(o *Overrides) **int { return &o.TerminatedPodThreshold }),
		},
		{
			Name: "default-unreachable-toleration-seconds", normalize: normalizeInteger,
			parse: into(parseSeconds, func(o *Overrides) **int64 { return &o.UnreachableSeconds }),
		},
		{
			Name: "default-not-ready-toleration-seconds", normalize: normalizeInteger,
			parse: into(parseSeconds, func(o *Overrides) **int64 { return &o.NotReadySeconds }),
		},
		{Name: "seccomp-default", normalize: normalizeBool, parse: into(parseBool, func(o *Overrides) **bool { return &o.SeccompDefault })},
		{
			Name: "service-account-issuer", normalize: normalizeList,
			parse: into(parseList, func(o *Overrides) **[]string { return &o.ServiceAccountIssuers }),
		},
		{
			Name: "service-account-jwks-uri", normalize: userfile.Trim,
			parse: into(parseText, func(o *Overrides) **string { return &o.ServiceAccountKeysURI }),
		},
		{Name: "api-audiences", normalize: normalizeList, parse: into(parseList, func(o *Overrides) **[]string { return &o.APIAudiences })},
		{Name: "dashboard-host", normalize: userfile.Trim, parse: into(parseText, func(o *Overrides) **string { return &o.DashboardHost })},
		{Name: "dashboard-issuer", normalize: userfile.Trim, parse: into(parseName, func(o *Overrides) **string { return &o.DashboardIssuer })},
		{Name: "dashboard-port", normalize: normalizeInteger, parse: into(parsePort, func(o *Overrides) **uint16 { return &o.DashboardPort })},
		{Name: "dashboard-oidc-secrets", File: true, Secret: true, parse: into(parseText, func(o *Overrides) **string { return &o.DashboardSecrets })},
		{Name: "authentication-config", File: true, parse: into(parseText, func(o *Overrides) **string { return &o.AuthenticationConfig })},
		{Name: "remove-dead-after", normalize: normalizeDuration, parse: into(parseDuration, func(o *Overrides) **duration { return &o.RemoveDeadAfter })},
		{Name: "raise-level-after", normalize: normalizeDuration, parse: into(parseDuration, func(o *Overrides) **duration { return &o.RaiseLevelAfter })},
		{Name: "tls-san", MayDiffer: true, normalize: normalizeList, parse: into(parseSet, func(o *Overrides) **[]string { return &o.TLSNames })},
	}
}

// Lookup returns the setting with a name.
func Lookup(name string) (Key, bool) {
	for _, key := range Keys() {
		if key.Name == name {
			return key, true
		}
	}
	return Key{}, false
}

// Shared reports whether a server's flag is a cluster setting.
func Shared(name string) bool {
	_, ok := Lookup(name)
	return ok
}

// Parse validates an administrator's values, as typed.
func Parse(values Values) (Overrides, error) { return parseStored(values.Normalized()) }

func parseStored(values Values) (Overrides, error) {
	var o Overrides
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, ok := Lookup(name)
		if !ok {
			return Overrides{}, unknown(name)
		}
		if _, has := values[key.With]; key.With != "" && !has {
			return Overrides{}, fmt.Errorf("%s applies only together with %s", name, key.With)
		}
		if err := key.parse(&o, values[name]); err != nil {
			return Overrides{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	return o, nil
}

// Check validates the entries of the administrator's ConfigMap or Secret, and returns those that differ from before. The
// credentials of a destination are in the other object, so the result has a destination only for the ConfigMap.
// The values must be in their stored form; see Values.Normalized.
func Check(values, before Values, inSecret bool) (Overrides, error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, ok := Lookup(name)
		switch {
		case !ok:
			return Overrides{}, unknown(name)
		case key.Secret && !inSecret:
			return Overrides{}, fmt.Errorf("%s is secret, so it belongs in the Secret %s", name, Name)
		case inSecret && !key.Secret:
			return Overrides{}, fmt.Errorf("%s belongs in the ConfigMap %s", name, Name)
		}
	}
	changed := values.changed(before)
	if inSecret {
		changed.replace(BackupTo, nil)
	}
	return parseStored(changed)
}

func unknown(name string) error {
	return fmt.Errorf("%q is not a cluster setting: `muster settings` lists the settings", name)
}
