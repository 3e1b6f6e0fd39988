package service_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func TestNetworkAnnotations(t *testing.T) {
	k := kindtest.Kind(t, "services")
	for key, valid := range map[string]string{dockercompat.Published: "true", dockercompat.Networks: "[]"} {
		obj := newService(t, `{type: LoadBalancer, ports: [{port: 80}]}`)
		obj.Annotations = map[string]string{key: valid}
		if len(k.ValidateCreate(obj)) > 0 {
			t.Errorf("%s rejects a valid value", key)
		}
		obj.Annotations[key] = "not valid"
		if len(k.ValidateCreate(obj)) != 1 {
			t.Errorf("%s accepts an invalid value", key)
		}
	}
}
