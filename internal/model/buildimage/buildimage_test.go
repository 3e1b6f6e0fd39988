package buildimage_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/buildimage"
)

func TestOwner(t *testing.T) {
	for reference, want := range map[string]string{
		"muster.internal/shop/web":                  "shop",
		"muster.internal/shop/web:1@sha256:abc":     "shop",
		"muster.internal/shop/files/conf@sha256:ab": "shop",
		"Muster.INTERNAL/shop/web":                  "shop",
		"muster.internal:443/shop/web":              "shop",
		"muster.internal.:443/shop/web":             "shop",
		"muster.internal/tool:1":                    "",
		"muster.internal:1":                         "",
		"muster.internal.example/shop/web":          "",
		"10.0.0.1:6443/muster.internal/shop/web":    "shop",
		"muster.internal/blog/muster.internal/a/b":  "blog",
		"example.com/a/muster.internal/shop/web":    "",
		"shop/web":                                  "",
		"":                                          "",
	} {
		namespace, private := buildimage.Owner(reference)
		if namespace != want || private != (want != "") {
			t.Errorf("Owner(%q) = %q, %t, want %q", reference, namespace, private, want)
		}
	}
}
