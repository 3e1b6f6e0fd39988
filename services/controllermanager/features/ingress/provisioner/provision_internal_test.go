package provisioner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

func TestRejectionsLeaveSpaceForThePortMap(t *testing.T) {
	rejected := map[string]string{ingressconfig.IngressFrontend: "no"}
	for i := range 3000 {
		rejected[fmt.Sprintf("%063d", i)] = strings.Repeat("x", 1000)
	}
	entries, size := configMapData(nil, rejected), 0
	for key, text := range entries {
		size += len(key) + len(text)
	}
	if size > 128<<10 || entries[configstore.RejectedPrefix+ingressconfig.IngressFrontend] != "no" {
		t.Errorf("%d notes of %d bytes", len(entries), size)
	}
}
