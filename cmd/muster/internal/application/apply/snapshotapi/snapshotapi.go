// Package snapshotapi embeds the CRDs of the VolumeSnapshot API, and decides which of them to apply to a cluster.
//
// crds.yaml.gz holds unmodified files from the module github.com/kubernetes-csi/external-snapshotter/client. They
// are copyright The Kubernetes Authors, under the Apache License, Version 2.0.
package snapshotapi

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed"
	"fmt"
	"io"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

//go:generate go run ../bundle crds.yaml.gz

//go:embed crds.yaml.gz
var crds []byte

// Release is the external-snapshotter version of the embedded CRDs.
const Release = "v8.4.0"

// YAML returns the embedded CRDs.
func YAML() (io.Reader, error) { return gzip.NewReader(bytes.NewReader(crds)) }

// Pending returns the CRDs that a cluster lacks, and a message for each CRD that is skipped. These CRDs do not
// record their release, so an existing CRD may be newer, and replacing it could drop fields from its objects.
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
		switch _, err := sdk.Get[*apiextensionsv1.CustomResourceDefinition](ctx, client, "", m.Name); {
		case apierrors.IsNotFound(err):
			pending = append(pending, m)
		case err != nil:
			return nil, nil, err
		default:
			skipped = append(skipped, fmt.Sprintf("%s skipped: it is already installed", m))
		}
	}
	return pending, skipped, nil
}
