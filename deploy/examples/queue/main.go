// Command queue is the example for autoscaling on a queue's length. Without arguments, it serves a queue of
// jobs, and reports the length at /metrics. With the queue's URL as its argument, it is a worker that takes
// one job per second.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) > 1 {
		work(os.Args[1])
		return
	}
	var mu sync.Mutex
	var length uint64
	http.HandleFunc("POST /add", func(w http.ResponseWriter, r *http.Request) {
		jobs, err := strconv.ParseUint(r.FormValue("jobs"), 10, 16)
		if err != nil {
			http.Error(w, "set the parameter jobs to a number up to 65535", http.StatusBadRequest)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		length += jobs
		_, _ = fmt.Fprintf(w, "%d jobs are waiting\n", length)
	})
	http.HandleFunc("POST /take", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if length == 0 {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		length--
	})
	http.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = fmt.Fprintf(w, "# TYPE queue_length gauge\nqueue_length{queue=\"jobs\"} %d\n", length)
	})
	log.Fatal((&http.Server{Addr: ":8000", ReadHeaderTimeout: 10 * time.Second}).ListenAndServe())
}

// work takes jobs until the pod terminates. It always finishes the current job.
func work(queue string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client := &http.Client{Timeout: 5 * time.Second}
	for ctx.Err() == nil {
		if response, err := client.Post(queue+"/take", "", nil); err != nil {
			log.Print(err)
		} else {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				log.Print("working on a job")
			}
		}
		time.Sleep(time.Second)
	}
}
