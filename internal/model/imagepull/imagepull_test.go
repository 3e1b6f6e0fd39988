package imagepull_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagepull"
)

func TestClassify(t *testing.T) {
	const image = "registry.example/denied:1"
	for text, want := range map[string]finding.Args{
		"dial tcp: lookup registry.example on 10.0.0.1:53: no such host": {Fault: finding.RegistryUnresolved, Host: "registry.example"},
		"tls: failed to verify certificate: x509: unknown authority":     {Fault: finding.RegistryUntrusted, Detail: "x509: unknown authority"},
		"http: server gave HTTP response to HTTPS client":                {Fault: finding.RegistryWithoutTLS},
		"dial tcp 10.0.0.2:443: connect: connection refused":             {Fault: finding.RegistryUnreachable, Detail: "connection refused"},
		"429 Too Many Requests":                                          {Fault: finding.RegistryRateLimited},
		"no match for platform in manifest: not found":                   {Fault: finding.WrongPlatform},
		"pull access denied":                                             {Fault: finding.AccessDenied},
		image + ": not found":                                            {Fault: finding.ImageNotFound},
		"no space left on device":                                        {Detail: "no space left on device"},
	} {
		if got := imagepull.Classify(image, text); got != want {
			t.Errorf("Classify(%q) = %+v, want %+v", text, got, want)
		}
	}
}
