package dockercompat_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestIndexOf(t *testing.T) {
	for text, isValid := range map[string]bool{
		`{"items":[{"key":"0","path":"content/a","mode":420}],"owner":{"UID":1,"GID":2}}`: true,
		`{"items":null}`: true,
		`{"items":[{"key":"0","path":"a/../../b"}]}`: false,
		`{"items":[{"key":"0","path":"/etc/b"}]}`:    false,
		`{"items":[{"key":"0","path":"..data/b"}]}`:  false,
		`{"items":[{"key":"0","path":"."}]}`:         false,
		`{"owner":{"UID":-1,"GID":0}}`:               false,
		`true`:                                       false,
	} {
		secret := &corev1.Secret{}
		secret.Annotations = map[string]string{dockercompat.LiveFiles: text}
		if index, err := dockercompat.IndexOf(secret); (err == nil) != isValid || (index != nil) != isValid {
			t.Errorf("%s: %v, %v", text, index, err)
		}
	}
}
