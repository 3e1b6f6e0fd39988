package project

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/text/clip"
)

const (
	// ReleasePrefix begins the names of the Secrets in which Helm stores the revisions of releases.
	ReleasePrefix = "sh.helm.release.v1."

	releaseName      = "meta.helm.sh/release-name"
	releaseNamespace = "meta.helm.sh/release-namespace"

	// maxRelease limits the decompressed bytes that are read of a release. Helm writes the chart's metadata after the
	// notes, and before the templates and values.
	maxRelease = 256 << 10
	// maxWord limits a name or a version, and maxMessage a longer text, in bytes.
	maxWord    = 128
	maxMessage = 1024
)

// ParseReleaseName splits the name of a release's Secret. The revision is 0 for any other name.
func ParseReleaseName(secret string) (release string, revision uint32) {
	rest, ok := strings.CutPrefix(secret, ReleasePrefix)
	at := strings.LastIndex(rest, ".v")
	if !ok || at < 1 {
		return "", 0
	}
	number, err := strconv.ParseUint(rest[at+2:], 10, 32)
	if err != nil {
		return "", 0
	}
	return rest[:at], uint32(number)
}

// ReleaseStatus returns the status in the labels of a release's Secret, or "" if the release is not installed.
func ReleaseStatus(labels map[string]string) string {
	if labels["owner"] != "helm" || labels["status"] == "uninstalled" {
		return ""
	}
	return labels["status"]
}

// ReleaseCondition classifies the status of a release.
func ReleaseCondition(status string) Condition {
	switch status {
	case "deployed", "superseded":
		return Condition{healthy, "Deployed"}
	case "pending-install":
		return Condition{progressing, "Installing"}
	case "pending-upgrade":
		return Condition{progressing, "Upgrading"}
	case "pending-rollback":
		return Condition{progressing, "RollingBack"}
	case "uninstalling":
		return Condition{progressing, "Uninstalling"}
	case "failed":
		return Condition{degraded, "ReleaseFailed"}
	}
	return Condition{degraded, "Unknown"}
}

// Chart is all that is decoded of a release. Its description and notes can quote values.
type Chart struct {
	Name       string `json:"name"`
	Version    string `json:"version"`
	AppVersion string `json:"appVersion"`
}

// ChartOf reads a release's Secret. The result is zero if the release is malformed or exceeds the limit.
func ChartOf(secret *corev1.Secret) Chart {
	release, err := bounded.Gzip(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(secret.Data["release"])), maxRelease)
	if err != nil {
		return Chart{}
	}
	decoder := json.NewDecoder(release) //nolint:forbidigo // It reads three strings from a bounded stream.
	for _, key := range []string{"chart", "metadata"} {
		if err := seek(decoder, key); err != nil {
			return Chart{}
		}
	}
	var c Chart
	if err := decoder.Decode(&c); err != nil {
		return Chart{}
	}
	return Chart{word(c.Name), word(c.Version), word(c.AppVersion)}
}

// seek enters an object, and stops before the value of a key.
func seek(decoder *json.Decoder, key string) error {
	if _, err := decoder.Token(); err != nil {
		return err
	}
	for decoder.More() {
		token, err := decoder.Token()
		if err != nil || token == key {
			return err
		}
		if err := decoder.Decode(new(json.RawMessage)); err != nil {
			return err
		}
	}
	return io.EOF
}

func word(text string) string { return clip.Ellipsis(text, maxWord) }

func message(text string) string { return clip.Ellipsis(text, maxMessage) }
