// The load generator of tests/performance/sdk_load.py. It sends requests with minio-go and prints the result as JSON.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	endpoint    = flag.String("endpoint", "", "URL of the server, with http or https")
	accessKey   = flag.String("access-key", "", "access key")
	secretKey   = flag.String("secret-key", "", "secret key")
	certificate = flag.String("certificate", "", "PEM file with a certificate to trust")
	bucket      = flag.String("bucket", "benchmark", "bucket")
	prefix      = flag.String("prefix", "load", "start of all keys")
	operation   = flag.String("operation", "", "fill (create the bucket and the objects to read), get, get-once (ends after the last object) or put")
	kind        = flag.String("kind", "chunks", "how bodies are sent: chunks, hash, trailer or unsigned")
	size        = flag.Int64("size", 4096, "size of the objects in bytes")
	objects     = flag.Int64("objects", 100, "number of objects that fill creates, and that others read at random")
	clients     = flag.Int("clients", 20, "number of clients, each with one request at a time")
	seconds     = flag.Float64("seconds", 2, "time after which clients start no more requests")
	minimum     = flag.Int64("requests", 0, "continue after -seconds until this many requests have started")
)

// Result has the fields of Load in tests/performance/load.py.
type Result struct {
	Requests     int                `json:"requests"`
	Seconds      float64            `json:"seconds"`
	Bytes        int64              `json:"bytes"`
	Errors       int                `json:"errors"`
	GeneratorCPU float64            `json:"generator_cpu"`
	Latency      map[string]float64 `json:"latency"`
	FirstError   string             `json:"told"`
}

func main() {
	flag.Parse()
	if *endpoint == "" || *size < 1 || *objects < 1 || *clients < 1 || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	// The SDK allocates buffers for each request. With a small heap, Go would collect them all the time.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(*size*int64(*clients+1) + 128<<20)
	requests, err := prepare()
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(run(requests))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run lets all clients send requests, and waits for their last replies.
func run(requests *Requests) Result {
	var (
		result    Result
		latencies []time.Duration
		lock      sync.Mutex
		started   atomic.Int64
		group     sync.WaitGroup
	)
	bodies := make([][]byte, *clients)
	for client := range bodies {
		bodies[client] = slices.Clone(requests.body)
	}
	cpu, start := processorSeconds(), time.Now()
	finished := func(number int64) bool {
		if *operation == "fill" {
			return number >= *objects
		}
		if *operation == "get-once" && number >= *objects {
			return true
		}
		return number >= *minimum && time.Since(start).Seconds() >= *seconds
	}
	for _, body := range bodies {
		group.Go(func() {
			buffer := make([]byte, 256<<10)
			for number := started.Add(1) - 1; !finished(number); number = started.Add(1) - 1 {
				before := time.Now()
				received, err := requests.send(number, body, buffer)
				latency := time.Since(before)
				lock.Lock()
				if err == nil {
					result.Bytes += received
					latencies = append(latencies, latency)
				} else if result.Errors++; result.Errors == 1 {
					result.FirstError = err.Error()
				}
				lock.Unlock()
			}
		})
	}
	group.Wait()
	result.Seconds = time.Since(start).Seconds()
	result.GeneratorCPU = processorSeconds() - cpu
	result.Requests = len(latencies)
	result.Latency = percentiles(latencies)
	return result
}

// percentiles returns milliseconds by percentile.
func percentiles(latencies []time.Duration) map[string]float64 {
	milliseconds := map[string]float64{}
	if len(latencies) == 0 {
		return milliseconds
	}
	slices.Sort(latencies)
	for name, share := range map[string]float64{"50": 0.5, "95": 0.95, "99": 0.99, "99.9": 0.999, "max": 1} {
		index := min(len(latencies)-1, int(float64(len(latencies))*share))
		milliseconds[name] = 1e3 * latencies[index].Seconds()
	}
	return milliseconds
}

func processorSeconds() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}
