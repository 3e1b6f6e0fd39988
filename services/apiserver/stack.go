package apiserver

import "net/http"

// withGrownStack grows each request's stack to the 32 KiB that the write of a pod needs, while the stack has few frames to
// copy. HTTP/2 starts a goroutine for each request, whose stack would otherwise double several times deep in the handler.
func withGrownStack(inner http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			growStack(-1)
		}
		inner.ServeHTTP(w, r)
	})
}

// growStack has a large frame, which it reserves but does not touch for a negative index.
//
//go:noinline
func growStack(index int) byte {
	if index < 0 {
		return 0
	}
	var frame [20 << 10]byte
	return frame[index]
}
