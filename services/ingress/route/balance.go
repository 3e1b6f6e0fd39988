package route

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// choice is the endpoint that a request should go to.
type choice struct {
	upstream.Choice
	// stuck is the endpoint that the affinity cookie names by stuckID.
	stuck   *upstream.Endpoint
	stuckID uint64
}

// choose returns nil if no backend has a weight.
func (r *Route) choose(x *Exchange) (b *backend, c choice) {
	if hash := r.spec.Balance.Hash; hash != nil {
		c.Key = upstream.Hash(hash.Expand(x.fullRequest()))
	}
	if sticky := r.spec.Balance.Sticky; sticky != nil {
		value, _ := cookieValue(x.request, sticky.Name)
		first, second, _ := strings.Cut(value, ".")
		backendID, _ := strconv.ParseUint(first, 16, 64)
		c.stuckID, _ = strconv.ParseUint(second, 16, 64)
		for _, b := range r.backends {
			if b.Backend == nil || b.ID != backendID {
				continue
			}
			c.stuck = b.Find(c.stuckID, nil)
			if c.stuck != nil || (b.spec.Weight > 0 && !b.Empty()) {
				return b, c
			}
		}
	}
	if i := r.shares.Next(); i >= 0 {
		b = r.backends[i]
	}
	if b != nil && b.spec.Yields && b.Backend != nil && b.Empty() {
		b = r.backends[0]
	}
	return b, c
}

var sameSites = map[string]http.SameSite{"": 0, "lax": http.SameSiteLaxMode, "strict": http.SameSiteStrictMode, "none": http.SameSiteNoneMode}

func newCookie(spec *ingressconfig.Cookie, value string) *http.Cookie {
	return &http.Cookie{
		Name: spec.Name, Value: value, Path: cmp.Or(spec.Path, "/"), Domain: spec.Domain, HttpOnly: true,
		Secure: spec.Secure, SameSite: sameSites[strings.ToLower(spec.SameSite)], MaxAge: int(spec.MaxAge / time.Second),
	}
}

func validCookie(spec *ingressconfig.Cookie) error {
	if spec == nil {
		return nil
	}
	if _, ok := sameSites[strings.ToLower(spec.SameSite)]; !ok {
		return fmt.Errorf("a cookie's SameSite must be Lax, Strict or None, not %q", spec.SameSite)
	}
	return newCookie(spec, "").Valid()
}

// stick sets the affinity cookie for an endpoint.
func (r *Route) stick(x *Exchange, e *upstream.Endpoint) {
	cookie := newCookie(r.spec.Balance.Sticky, fmt.Sprintf("%x.%x", x.backend.ID, e.ID))
	cookie.Secure = cookie.Secure || x.Secure()
	http.SetCookie(x, cookie)
}
