package compose

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/images"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/application"
)

const (
	recordField = "record.json"
	// NoDomains is the value of --domain that discards the remembered domains.
	NoDomains = "none"
)

// record is what `up` remembers besides the project's objects. It is in a ConfigMap that `down` keeps.
type record struct {
	Project string   `json:"project,omitempty"`
	Domains []string `json:"domains,omitempty"`
	Node    string   `json:"node,omitempty"`
	// SourceDomains are the Domains from the flags of a Git source, which end with those flags.
	SourceDomains []string `json:"sourceDomains,omitempty"`
	// Held are the services that a Git source removes only after a confirmation.
	Held []string `json:"held,omitempty"`
	// FromGit is true if a Git source made the last deployment. Unset has the variables that the source lacked.
	FromGit bool     `json:"fromGit,omitempty"`
	Unset   []string `json:"unset,omitempty"`
	// InPlace is the project's directory on Node, if relative paths are mounted in place.
	InPlace string `json:"inPlace,omitempty"`
	// Skip has the values of --skip that still apply.
	Skip []string `json:"skip,omitempty"`
	// Hostnames has, by service, the hostnames that its replicas had before they had numbers.
	Hostnames map[string][]string `json:"hostnames,omitempty"`
	// Current lists the services that v0.6.0 or a later release has planned. Only v0.6.0 reads it: after a rollback, that
	// release would otherwise ignore the removal of :ro from a file's mount.
	Current []string `json:"current,omitempty"`
	// Protections are what the project's routers owe to Traefik's configuration.
	Protections []traefik.Protection `json:"protections,omitempty"`
	images.Record
	// recorded is true if the last deployment was a revision.
	recorded bool
}

func (c *Client) record(s watched.Snapshot) (record, error) {
	r := record{Images: map[string]images.Pinned{}, Checked: map[string]string{}}
	stored, ok := s.Get(c.RecordKey()).(*corev1.ConfigMap)
	if !ok || !c.Owns(stored) {
		return r, nil
	}
	r.recorded = application.IsCurrent(stored)
	if err := json.Unmarshal([]byte(stored.Data[recordField]), &r); err != nil {
		return r, fmt.Errorf("read %s: %w: delete the ConfigMap, and repeat your --domain and --node flags", c.RecordKey(), err)
	}
	return r, nil
}

// checkName rejects a project such as my_app, if my-app already has its labels and would share its volumes.
func (c *Client) checkName(s watched.Snapshot) error {
	r, _ := c.record(s) // Only `up` needs a readable record.
	if r.Project != "" && r.Project != c.Project {
		return fmt.Errorf("namespace %s has the project %s, whose objects have the same names as those of %s: "+
			"add %s %[2]s for that project, or choose another name or --namespace",
			c.Namespace, r.Project, c.Project, cmp.Or(c.Advice.NameSetting, "--project-name"))
	}
	return nil
}

func (c *Client) recordManifest(r record) *unstructured.Unstructured {
	r.Project = c.Project
	data := map[string]any{recordField: txn.JSON(r)}
	if r.recorded {
		data[application.RecordedKey] = "true"
	}
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": data}}
	u.SetNamespace(c.Namespace)
	u.SetName(c.RecordKey().Name)
	u.SetLabels(c.Labels())
	return u
}

// mergeDomains returns the values of --domain, and the remembered domains of all other services.
func mergeDomains(remembered, given []string) []string {
	merged := slices.DeleteFunc(slices.Clone(remembered), func(old string) bool {
		return slices.ContainsFunc(given, func(d string) bool { return d == NoDomains || domainService(d) == domainService(old) })
	})
	merged = append(merged, given...)
	slices.Sort(merged)
	return slices.DeleteFunc(slices.Compact(merged), func(d string) bool { return d == NoDomains })
}

// domainService returns the service of SERVICE:PORT=HOST or SERVICE=HOST.
func domainService(domain string) string { return domain[:strings.IndexAny(domain+"=", ":=")] }

// markCurrent adds a plan's services to Current, and removes those that the file no longer has.
func (r *record) markCurrent(plan *translate.Plan, file File) {
	names := slices.Clone(r.Current)
	for _, s := range plan.Services {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	r.Current = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !file.Declares(name) })
}
