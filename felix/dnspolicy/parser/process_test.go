package parser

import (
	"fmt"
	"log/slog"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == Command {
		if err := Serve(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		return
	}
	m.Run()
}

func start(t testing.TB) *Process {
	t.Helper()
	p, err := Start(slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func parse(t testing.TB, p *Process, packets ...Packet) Result {
	result, err := p.Parse(packets)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestParse(t *testing.T) {
	p := start(t)
	expect(t, parse(t, p))
	expect(t, parse(t, p, socket4.exchange()...), plainResult)
	expect(t, parse(t, p, socket6.udp(true, plainQuery)))
	expect(t, parse(t, p, socket6.udp(false, plainAnswer), socket6.udp(false, plainAnswer), Packet{}), plainResult, "unsolicited", "malformed")
}
