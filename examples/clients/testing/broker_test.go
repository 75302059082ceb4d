// A fixture that runs `ringledger dev`, which must be on the PATH. Copy it into your tests.
package shop

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"
)

type Broker struct {
	NameServer string // For remoting clients.
	Endpoint   string // For gRPC clients.
	ControlURL string
}

type ListedMessage struct {
	State, MessageID, Body, Tag, Group string
	BodyBase64                         []byte
	Keys                               []string
	Properties                         map[string]string
	DueInMs                            int64
}

// StartBroker returns a broker that stops when the test and its subtests have ended.
func StartBroker(t testing.TB, options ...string) *Broker {
	t.Helper()
	arguments := append([]string{"dev", "--port=0", "--json", "--stop-on-eof"}, options...)
	command := exec.Command("ringledger", arguments...)
	command.Stderr = os.Stderr
	stdin, err := command.StdinPipe()
	must(t, err)
	stdout, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	t.Cleanup(func() {
		stdin.Close()
		must(t, command.Wait())
	})
	var broker Broker
	if err := json.NewDecoder(stdout).Decode(&broker); err != nil {
		t.Fatalf("the broker did not start; see its error above: %v", err)
	}
	return &broker
}

func (b *Broker) AdvanceTime(t testing.TB, duration time.Duration) {
	t.Helper()
	b.call(t, "advance-time", map[string]any{"ms": duration.Milliseconds()})
}

// WaitUntilConsumed takes "wait", "advance" or "ignore" for retries.
func (b *Broker) WaitUntilConsumed(t testing.TB, group, retries string) {
	t.Helper()
	b.call(t, "wait-until-consumed", map[string]any{"group": group, "retries": retries})
}

// Messages takes "stored", "delayed", "half", "abandoned" or "dead" for state.
func (b *Broker) Messages(t testing.TB, topic, state string) (messages []ListedMessage) {
	t.Helper()
	body := b.call(t, "messages", map[string]any{"topic": topic, "state": state})
	must(t, json.Unmarshal(body, &messages))
	return messages
}

func (b *Broker) Reset(t testing.TB) {
	t.Helper()
	b.call(t, "reset", map[string]any{})
}

func (b *Broker) call(t testing.TB, name string, parameters map[string]any) []byte {
	t.Helper()
	request, err := json.Marshal(parameters)
	must(t, err)
	response, err := http.Post(b.ControlURL+"/"+name, "application/json", bytes.NewReader(request))
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", name, body)
	}
	return body
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
