package rest

import (
	"net/http"

	"k8s.io/apimachinery/pkg/util/uuid"
)

// auditIDHeader identifies a request, even if it is not audited. Clients quote it in their errors.
const auditIDHeader = "Audit-Id"

// noCache is shared by all responses, and must not be modified.
var noCache = []string{"no-cache, private"}

// setAuditID returns the client's ID in the response, or else a new ID.
func setAuditID(w http.ResponseWriter, r *http.Request) {
	id := r.Header.Get(auditIDHeader)
	if id == "" {
		id = string(uuid.NewUUID())
	}
	w.Header().Set(auditIDHeader, id)
}

// defaultCacheControl keeps caches from reusing a response, unless its handler has decided otherwise.
func defaultCacheControl(header http.Header) {
	if header["Cache-Control"] == nil {
		header["Cache-Control"] = noCache
	}
}
