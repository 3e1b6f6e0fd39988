// Package gatewayapi embeds the CRDs of Gateway API's standard channel, and decides which of them to apply to a
// cluster.
//
// standard.yaml.gz holds unmodified files from the module sigs.k8s.io/gateway-api. They are copyright The
// Kubernetes Authors, under the Apache License, Version 2.0.
package gatewayapi

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed"
	"fmt"
	"io"

	"golang.org/x/mod/semver"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/gateway-api/pkg/consts"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

//go:generate go run ../bundle standard.yaml.gz

//go:embed standard.yaml.gz
var standard []byte

// Release is the Gateway API version of the embedded CRDs.
const Release = consts.BundleVersion

// YAML returns the embedded CRDs.
func YAML() (io.Reader, error) { return gzip.NewReader(bytes.NewReader(standard)) }

// Pending returns the CRDs to apply to a cluster, and a message for each CRD that is skipped.
func Pending(ctx context.Context, client *sdk.Client) (pending []manifest.Manifest, skipped []string, err error) {
	text, err := YAML()
	if err != nil {
		return nil, nil, err
	}
	all, err := manifest.Source{Paths: []string{"-"}, Stdin: text}.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, m := range all {
		existing, err := sdk.Get[*apiextensionsv1.CustomResourceDefinition](ctx, client, "", m.Name)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return nil, nil, err
		case skipReason(existing.Annotations) != "":
			skipped = append(skipped, fmt.Sprintf("%s skipped: %s", m, skipReason(existing.Annotations)))
			continue
		}
		pending = append(pending, m)
	}
	return pending, skipped, nil
}

// skipReason explains why an existing CRD must be kept, or returns "". Replacing a newer or experimental CRD
// would drop fields from existing objects.
func skipReason(annotations map[string]string) string {
	release := annotations[consts.BundleVersionAnnotation]
	switch order := semver.Compare(release, Release); {
	case order > 0:
		return release + " is newer than " + Release
	case annotations[consts.ChannelAnnotation] != "experimental":
		return ""
	case order < 0:
		return release + " is from the experimental channel; upgrade it with that channel's " + Release
	}
	return "the installed CRD is from the experimental channel, which includes the standard channel"
}
