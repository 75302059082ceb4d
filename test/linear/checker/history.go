package main

import "encoding/json"

// One line of a history. Lines are in the order of their returns, and times are nanoseconds of one
// monotonic clock (test/linear/README.md).
type record struct {
	// "op". "close": every operation of the object has been recorded. "start": the old process of the
	// node has ended and a new one begins. "sweep" and "complete": between them everything that was
	// acknowledged is read again. "fault": for people.
	Kind   string `json:"kind"`
	Object string `json:"object"`
	Client int    `json:"client"`
	Node   string `json:"node"`
	Call   int64  `json:"call"`
	// The time of the response, or the time when the client gave up waiting for it.
	Return int64  `json:"return"`
	Op     string `json:"op"`
	// "ok". "failed": the operation must never have an effect. "unknown": it may have one at any time
	// after its call.
	Outcome string `json:"outcome"`

	// The written value; no two operations of a history write the same one. 0 is none.
	Value    int64 `json:"value"`
	Expected int64 `json:"expected"`
	// The value that was read, or that a compare-and-set found.
	Result  int64 `json:"result"`
	Applied bool  `json:"applied"`
	// The place in a log or queue.
	Position int64   `json:"position"`
	Length   int64   `json:"length"`
	Values   []int64 `json:"values"`
	// The place in the log of the group.
	Index int64 `json:"index"`
	Term  int64 `json:"term"`
	// True for a read that must see everything that was acknowledged before its call.
	Linear bool `json:"linear"`
}

// The record as text for people, without long lists of values.
func (r *record) text() string {
	short := *r
	if len(short.Values) > 8 {
		short.Values = nil
	}
	bytes, err := json.Marshal(short)
	if err != nil {
		panic(err)
	}
	return string(bytes)
}

func (r *record) ok() bool      { return r.Outcome == "ok" }
func (r *record) unknown() bool { return r.Outcome == "unknown" }

// True if the operation may have changed something.
func (r *record) writes() bool {
	return r.Op == "write" || r.Op == "cas" || r.Op == "append" || r.Op == "send"
}
