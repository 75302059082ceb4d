// A replica of a key-value store on hashicorp/raft with raft-wal: the counterpart of
// bench/load/store-replica.ts, with the same arguments and lines.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

const keys = 10_000

type put struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type store struct{ values map[string]string }

func (s *store) Apply(entry *raft.Log) any {
	var command put
	check(json.Unmarshal(entry.Data, &command))
	previous := s.values[command.Key]
	s.values[command.Key] = command.Value
	return previous
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return &store{maps.Clone(s.values)}, nil }
func (s *store) Restore(from io.ReadCloser) error    { return json.NewDecoder(from).Decode(&s.values) }
func (s *store) Release()                            {}

func (s *store) Persist(to raft.SnapshotSink) error {
	check(json.NewEncoder(to).Encode(s.values))
	return to.Close()
}

func main() {
	directory, id, ports := os.Args[1], os.Args[2], os.Args[3:]
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(id)
	config.LogLevel = "error"
	// Its fastest batching.
	config.BatchApplyCh = true
	config.MaxAppendEntries = 1024
	var servers []raft.Server
	for at, port := range ports {
		address := raft.ServerAddress("127.0.0.1:" + port)
		servers = append(servers, raft.Server{ID: raft.ServerID(strconv.Itoa(at)), Address: address})
	}
	check(os.MkdirAll(directory, 0o700))
	logs := must(wal.Open(directory))
	snapshots := must(raft.NewFileSnapshotStore(directory, 1, os.Stderr))
	address := string(servers[must(strconv.Atoi(id))].Address)
	transport := must(raft.NewTCPTransport(address, nil, 3, 10*time.Second, os.Stderr))
	cached := must(raft.NewLogCache(4096, logs))
	node := must(raft.NewRaft(config, &store{map[string]string{}}, cached, logs, snapshots, transport))
	if id == "0" {
		check(node.BootstrapCluster(raft.Configuration{Servers: servers}).Error())
		<-node.LeaderCh()
	}
	fmt.Println("{}")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request struct {
			Window, BodyBytes int
			Seconds           float64
		}
		check(json.Unmarshal(lines.Bytes(), &request))
		duration := time.Duration(request.Seconds * float64(time.Second))
		latencies := load(node, request.Window, strings.Repeat("x", request.BodyBytes), duration)
		slices.Sort(latencies)
		count := len(latencies)
		result := map[string]any{"count": count, "p50Ms": latencies[count/2], "p99Ms": latencies[count*99/100]}
		check(json.NewEncoder(os.Stdout).Encode(result))
	}
}

// Returns the latency of each proposal in ms.
func load(node *raft.Raft, window int, value string, duration time.Duration) []float64 {
	end := time.Now().Add(duration)
	lanes := make([][]float64, window)
	var count atomic.Int64
	var running sync.WaitGroup
	for lane := range lanes {
		running.Go(func() {
			for start := time.Now(); start.Before(end); start = time.Now() {
				key := "key-" + strconv.FormatInt(count.Add(1)%keys, 10)
				check(node.Apply(must(json.Marshal(put{key, value})), 0).Error())
				lanes[lane] = append(lanes[lane], float64(time.Since(start))/1e6)
			}
		})
	}
	running.Wait()
	return slices.Concat(lanes...)
}

func must[Value any](value Value, err error) Value {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
