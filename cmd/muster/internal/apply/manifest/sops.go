package manifest

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"sync"
)

// sopsValue begins each value that SOPS has encrypted.
const sopsValue = "ENC[AES256_GCM,data:"

// sopsField matches a JSON string that is an encrypted value.
var sopsField = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[^\\]"` + regexp.QuoteMeta(sopsValue) + `[^",]*,iv:`)
})

// rejectCiphertext returns an error if a field is encrypted with SOPS, or a Secret contains an encrypted file. It does
// not rely on SOPS' metadata, which a patch or --validate=ignore can drop.
func (m Manifest) rejectCiphertext() error {
	if m.Kind == "SopsSecret" { // Its operator decrypts it in the cluster.
		return nil
	}
	encrypted := bytes.Contains(m.JSON, []byte(sopsValue)) && sopsField().Match(m.JSON)
	if m.Group == "" && m.Kind == "Secret" {
		var secret struct{ Data map[string]string }
		_ = json.Unmarshal(m.JSON, &secret) // The server reports invalid data.
		for _, value := range secret.Data {
			content, _ := base64.StdEncoding.DecodeString(value)
			encrypted = encrypted || bytes.Contains(content, []byte(sopsValue))
		}
	}
	if !encrypted {
		return nil
	}
	return ciphertextError(m.From)
}

func ciphertextError(from string) error {
	return fmt.Errorf("%s: the object is encrypted with SOPS, which Muster cannot decrypt: run `sops decrypt FILE | muster apply -f -`", from)
}
