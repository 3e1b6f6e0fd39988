package pod

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"
)

func TestTokenFromTheFutureIsRenewed(t *testing.T) {
	now := time.Unix(1e9, 0)
	for ahead, want := range map[time.Duration]bool{0: true, 30 * time.Second: true, 72 * time.Hour: false} {
		claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"nbf":%d}`, now.Add(ahead).Unix()))
		issued := token{notBefore: notBeforeOf("e30." + claims + ".signature"), renew: now.Add(maxTokenAge)}
		if issued.fresh(now) != want {
			t.Errorf("issued %v ahead: fresh is not %t", ahead, want)
		}
	}
}
