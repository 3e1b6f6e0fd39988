package plan

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/bounded"
)

const (
	helmNameAnnotation = "meta.helm.sh/release-name"

	// maxReleaseBytes limits a decompressed release.
	maxReleaseBytes = 16 << 20
)

// byHelm reports whether Helm, or a program that embeds it, wrote a change.
func (c Change) byHelm() bool {
	if len(c.Objects) == 0 {
		return false
	}
	client := strings.ToLower(c.Client)
	inRelease := c.Objects[0].object().GetAnnotations()[helmNameAnnotation] != ""
	onlyRecords := !slices.ContainsFunc(c.Objects, func(d Delta) bool { return !helmRecord(d.object()) })
	return client == "helm" || (inRelease && strings.Contains(client, "helm")) || onlyRecords
}

// Release returns the Helm release that Helm has changed, or false.
func (c Change) Release() (types.NamespacedName, bool) {
	if !c.byHelm() {
		return types.NamespacedName{}, false
	}
	release := releaseOf(c.Objects[0].object())
	return release, release.Name != "" && release.Namespace != ""
}

// helmRecord reports whether Helm stores a revision of a release in an object.
func helmRecord(o *Object) bool {
	kind := KeyOf(o).Kind
	return (kind == secretKind || kind == "ConfigMap") && o.GetLabels()["owner"] == "helm" && strings.HasPrefix(o.GetName(), "sh.helm.release.")
}

// releaseOf returns an object's release. The name is empty if it has none.
func releaseOf(o *Object) types.NamespacedName {
	name := o.GetAnnotations()[helmNameAnnotation]
	if helmRecord(o) {
		name = o.GetLabels()["name"]
	}
	return types.NamespacedName{Namespace: cmp.Or(o.GetAnnotations()["meta.helm.sh/release-namespace"], o.GetNamespace()), Name: name}
}

// helmRelease returns the arguments that identify an object's release.
func helmRelease(o *Object) string {
	release := releaseOf(o)
	name := cmp.Or(release.Name, "RELEASE")
	if release.Namespace != "" {
		return name + " -n " + release.Namespace
	}
	return name
}

// UninstallAround returns the first and the last ID of the `helm uninstall` to which a change belongs, or false. Helm sends
// no ID of its command. An uninstall begins when Helm marks the release's record, and ends with its last write of a record.
// last is 0 if the uninstall has not ended. secrets are the changes of the Secrets in the release's namespace, oldest first.
func UninstallAround(change Change, secrets []Change) (first, last uint64, ok bool) {
	release, _ := change.Release()
	for _, c := range secrets {
		d, isRecord := c.recordOf(release)
		switch {
		case !isRecord:
		case d.Before == nil && c.ID <= change.ID:
			first = 0
		case d.Before == nil:
			return first, cmp.Or(last, c.ID-1), first != 0 && (last == 0 || change.ID <= last)
		case d.After == nil || d.After.GetLabels()["status"] == "uninstalled":
			last = c.ID
		case d.After.GetLabels()["status"] == "uninstalling" && c.ID <= change.ID && (first == 0 || last != 0):
			first = c.ID
			last = 0
		}
	}
	return first, last, first != 0 && (last == 0 || change.ID <= last)
}

func (c Change) recordOf(release types.NamespacedName) (Delta, bool) {
	i := slices.IndexFunc(c.Objects, func(d Delta) bool { return helmRecord(d.object()) && releaseOf(d.object()) == release })
	if i < 0 {
		return Delta{}, false
	}
	return c.Objects[i], true
}

// CanUndoUninstall reports whether the values of the Secrets that an uninstall has deleted are kept. The undo does not need
// the records of superseded revisions.
func CanUndoUninstall(uninstall Change, secrets Secrets) bool {
	return !slices.ContainsFunc(uninstall.Objects, func(d Delta) bool {
		if !d.Deletes() || d.Key().Kind != secretKind || text(d.Before, "type") == string(corev1.SecretTypeServiceAccountToken) {
			return false
		}
		if helmRecord(d.Before) && d.Before.GetLabels()["status"] == "superseded" {
			return false
		}
		secret, _ := secrets.Deleted(d.Before) // The result is nil after an error.
		return secret == nil
	})
}

// reinstate gives the record of a release the status that it had before the uninstall. record has the former labels, and secret
// has what Helm wrote last. It returns false if the record must be omitted.
func (p *planner) reinstate(record *Object, secret *corev1.Secret) bool {
	key := KeyOf(record)
	if p.isInstalledAgain(releaseOf(record)) {
		return false
	}
	status := record.GetLabels()["status"]
	if p.Change.Uninstall && status != "failed" && status != "superseded" {
		status = "deployed"
	}
	if status == secret.Labels["status"] {
		return true
	}
	release, err := withStatus(secret.Data["release"], status)
	if err != nil { // The error could quote a value.
		p.missing(key, "Helm's release record is not restored, because it is damaged or too large. `helm upgrade --install` adopts the release's objects.")
		return false
	}
	secret.Data["release"] = release
	set(record, status, "metadata", "labels", "status")
	return true
}

// reinstateLive reinstates a record that `helm uninstall --keep-history` has left.
func (p *planner) reinstateLive(d Delta) {
	live := p.get(d.Key(), "v1")
	if live == nil || live.GetUID() != d.Before.GetUID() || !strings.HasPrefix(live.GetLabels()["status"], "uninstall") {
		return
	}
	record := d.Before.DeepCopy()
	secret := typed[corev1.Secret](live)
	if !p.reinstate(record, secret) {
		return
	}
	before := withoutValues(live)
	after := before.DeepCopy()
	set(after, record.GetLabels()["status"], "metadata", "labels", "status")
	patch := &Object{Object: map[string]any{"data": encodeValues(secret.Data)}}
	patch.SetLabels(after.GetLabels())
	patch.SetResourceVersion(live.GetResourceVersion())
	p.Steps = append(p.Steps, Step{Action: Update, Before: before, After: after, Manager: manager, Patches: []Patch{{Body: patch.Object}}})
}

// isInstalledAgain reports whether a release has a newer record, and warns once. The former revisions would mix with the new.
func (p *planner) isInstalledAgain(release types.NamespacedName) bool {
	again, known := p.installed[release]
	if known {
		return again
	}
	p.later(Query{Kind: secretKind, Namespace: release.Namespace}, func(c Change, d Delta) bool {
		again = d.Before == nil && !c.IsUndo() && helmRecord(d.After) && releaseOf(d.After) == release && p.get(d.Key(), "v1") != nil
		return !again
	})
	if again {
		p.warn(Key{}, "The Helm release %s has been installed again, so its former revisions are not restored.", release.Name)
	}
	p.installed[release] = again
	return again
}

// withStatus sets the status in a release, which Helm stores as JSON, compressed with gzip and encoded in base64.
func withStatus(encoded []byte, status string) ([]byte, error) {
	reader, err := bounded.Gzip(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(encoded)), maxReleaseBytes)
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	}
	var release, info map[string]json.RawMessage
	if err := bounded.UnmarshalJSON(plain, &release); err != nil {
		return nil, err
	}
	if err := bounded.UnmarshalJSON(release["info"], &info); err != nil || info == nil {
		return nil, errors.Join(errors.New("the release has no status"), err)
	}
	delete(info, "deleted")
	info["description"] = json.RawMessage(`"Restored by muster undo"`)
	info["status"], _ = json.Marshal(status) // A string always encodes, and so does valid JSON.
	release["info"], _ = json.Marshal(info)
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	encoder := json.NewEncoder(writer)
	encoder.SetEscapeHTML(false)
	if err := errors.Join(encoder.Encode(release), writer.Close()); err != nil {
		return nil, err
	}
	return base64.StdEncoding.AppendEncode(nil, compressed.Bytes()), nil
}
