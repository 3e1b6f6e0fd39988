// Command shop is the application of the dashboard's browser tests (dashboard/e2e/scenario). It serves
// HTTP on port 8080 and logs in JSON. With arguments, it sends requests for those hostnames to $TARGET.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log := slog.New(slog.NewJSONHandler(os.Stdout, nil))
	for _, host := range os.Args[1:] {
		go visit(os.Getenv("TARGET"), host)
	}
	if reason := os.Getenv("FAIL"); reason != "" {
		log.Info("starting", "config", "/etc/shop/config.yaml")
		log.Error("cannot connect to the database", "error", reason)
		os.Exit(1)
	}
	server := &http.Server{Addr: ":8080", Handler: handler(log), ReadHeaderTimeout: 10 * time.Second}
	go func() {
		log.Info("listening", "address", server.Addr)
		log.Error("server stopped", "error", server.ListenAndServe())
		os.Exit(1)
	}()
	<-ctx.Done()
}

// handler responds after a random delay, and logs an occasional error. With FAIL_EVERY=N, every Nth request fails.
func handler(log *slog.Logger) http.HandlerFunc {
	failEvery, _ := strconv.ParseInt(os.Getenv("FAIL_EVERY"), 10, 64)
	var requests atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			return
		}
		delay := time.Duration(8+rand.ExpFloat64()*20) * time.Millisecond
		time.Sleep(delay)
		if r.URL.Path == "/cart" && rand.N(30) == 0 {
			log.Error("recommendations are unavailable", "path", r.URL.Path)
		}
		n := requests.Add(1)
		if failEvery > 0 && n%failEvery == 0 {
			log.Error("inventory lookup timed out", "path", r.URL.Path, "status", 500, "duration", delay.String())
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		log.Info("request served", "method", r.Method, "path", r.URL.Path, "status", 200, "duration", delay.String())
		_, _ = fmt.Fprintln(w, "Welcome to the shop")
	}
}

// visit sends between 2 and 8 requests a second.
func visit(target, host string) {
	paths := []string{"/", "/products", "/products/42", "/search", "/cart"}
	client := &http.Client{Timeout: 5 * time.Second}
	for {
		now := float64(time.Now().Unix())
		rate := 5 + 2*math.Sin(now/200) + math.Sin(now/47)
		time.Sleep(time.Duration(float64(time.Second) / rate))
		request, err := http.NewRequest(http.MethodGet, target+paths[rand.N(len(paths))], nil)
		if err != nil {
			continue
		}
		request.Host = host
		if response, err := client.Do(request); err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
		}
	}
}
