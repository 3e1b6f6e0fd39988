package rest

import (
	"net/http"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"

	"github.com/musterhq/muster/internal/security/access"
)

// warnOfServer adds Config.Warning, unless the caller is anonymous.
func (h *Handler) warnOfServer(w http.ResponseWriter, user access.User) {
	if h.warning == nil || user.Role() == accessv1.Role_ROLE_ANONYMOUS {
		return
	}
	if text := h.warning(); text != "" {
		addWarning(w, text)
	}
}
