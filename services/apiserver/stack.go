package apiserver

import "net/http"

// withGrownStack grows each request's stack to the 16 KiB that a write needs, while the stack has few frames to
// copy. HTTP/2 starts a goroutine for each request, whose stack would otherwise double several times deep in the handler.
func withGrownStack(inner http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			growStack(0)
		}
		inner.ServeHTTP(w, r)
	})
}

// growStack has a frame that the compiler cannot remove, because the index is not constant.
//
//go:noinline
func growStack(index int) byte {
	var frame [10 << 10]byte
	return frame[index]
}
