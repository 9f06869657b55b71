// Package loglevel combines the flag --log-level with logSeverityScreen of the FelixConfiguration.
package loglevel

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/internal/model"
)

// Level is the level of a process's log. The zero value is info.
type Level struct {
	flag    slog.Level
	current slog.LevelVar
}

// Logger applies the flag's value, and returns a logger to standard error that follows l. It must precede Set.
// It also becomes client-go's logger, whose default writes plain text.
func (l *Level) Logger(flag string) (*slog.Logger, error) {
	if err := l.flag.UnmarshalText([]byte(flag)); err != nil {
		return nil, fmt.Errorf("--log-level %q: use debug, info, warn or error", flag)
	}
	l.current.Set(l.flag)
	log := slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: &l.current}))
	klog.SetLogger(logr.FromSlogHandler(log.With("component", "client-go").Handler()))
	return log, nil
}

// Set applies a snapshot's level, unless the flag overrides it. The flag's value info does not, because the manifests
// always pass the flag.
func (l *Level) Set(snap *model.Snapshot) {
	if l.flag == slog.LevelInfo {
		l.current.Set(snap.Felix.LogLevel)
	}
}
