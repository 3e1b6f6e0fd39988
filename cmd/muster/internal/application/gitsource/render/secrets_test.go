package render_test

import (
	"encoding/base64"
	"strings"
	"testing"
)

func TestKustomizeErrorsQuoteNoSecret(t *testing.T) {
	const password = "hunter2"
	const secret = "{apiVersion: v1, kind: Secret, stringData: {p: hunter2}"
	for kustomization, want := range map[string]string{
		"secretGenerator: [{name: s, literals: [p=hunter2, oops]}]":                               "expected key=value",
		"secretGenerator: [{name: s, envs: [latin1.env]}]":                                        "invalid utf8",
		"patches: [{patch: '" + secret + "}'}]":                                                   "unable to parse",
		"patches: [{target: {kind: Secret}, patch: 'value: hunter2'}]":                            "unable to parse",
		"{namespace: c, resources: [secrets.yaml]}":                                               "ID conflict",
		"{namespace: c, secretGenerator: [{name: s, namespace: a, files: [p=p.txt]}, {name: s}]}": "ID conflict",
	} {
		r := repository(t, files{
			"kustomization.yaml": kustomization,
			"latin1.env":         "P=hunter2\xe4\r\n",
			"p.txt":              password,
			"secrets.yaml":       secret + ", metadata: {name: s, namespace: a}}\n---\n" + secret + ", metadata: {name: s, namespace: b}}",
		})
		_, err := r.Render(t.Context(), ".")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", kustomization, err, want)
			continue
		}
		for _, form := range []string{password, base64.StdEncoding.EncodeToString([]byte(password)), "104 117 110"} {
			if strings.Contains(err.Error(), form) {
				t.Errorf("%s: the error has the password: %v", kustomization, err)
			}
		}
	}
}
