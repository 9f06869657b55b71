package peering

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// Sources tracks the prefixes learned from pods that are BGP peers. Such a pod may send from these prefixes and receive
// packets for them. The prefixes are saved to a file, because a restarted agent programs its rules before it learns the
// routes again. The methods are safe for concurrent use.
type Sources struct {
	log   *slog.Logger
	path  string
	grant func(link string, nets []netip.Prefix)

	mu     sync.Mutex // held during calls to grant, so that they happen in the order of the changes
	pods   map[netip.Addr]string
	routes map[netip.Prefix][]string // the pod links that each prefix is routed to
}

// NewSources returns a Sources with the prefixes that a previous agent saved at path. The file must not survive a
// reboot. grant is called with a link and all its prefixes, sorted: immediately for each saved link, and later whenever
// a link's prefixes change.
func NewSources(log *slog.Logger, path string, grant func(link string, nets []netip.Prefix)) *Sources {
	s := &Sources{log: log, path: path, grant: grant, routes: map[netip.Prefix][]string{}}
	data, _ := os.ReadFile(path) // the file is missing after a boot
	links := map[string]struct{}{}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		if p, err := netip.ParsePrefix(fields[0]); err == nil {
			s.set(p, fields[1:], links)
		}
	}
	s.notify(links)
	return s
}

// save writes the prefixes and their links to the file.
func (s *Sources) save() {
	var text strings.Builder
	for _, p := range slices.SortedFunc(maps.Keys(s.routes), netip.Prefix.Compare) {
		fmt.Fprintln(&text, p, strings.Join(s.routes[p], " "))
	}
	if err := rundir.Save(s.path, []byte(text.String())); err != nil {
		s.log.Warn("cannot save the routes of peering pods; their traffic is dropped briefly at the next agent restart", "error", err)
	}
}

// SetPods sets the pods that are BGP peers, as a map from pod address to host-side link.
func (s *Sources) SetPods(pods map[netip.Addr]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods = pods
}

// Update applies an incremental change of the learned routes.
func (s *Sources) Update(u model.RouteUpdate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pods)+len(s.routes) == 0 {
		return
	}
	changed := map[string]struct{}{}
	for i := range u.Set {
		s.set(u.Set[i].Prefix, s.links(&u.Set[i]), changed)
	}
	for _, p := range u.Delete {
		s.set(p, nil, changed)
	}
	s.changed(changed)
}

// Replace replaces all learned routes.
func (s *Sources) Replace(routes []model.Route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed, now := map[string]struct{}{}, map[netip.Prefix]struct{}{}
	for i := range routes {
		if podLinks := s.links(&routes[i]); podLinks != nil {
			now[routes[i].Prefix] = struct{}{}
			s.set(routes[i].Prefix, podLinks, changed)
		}
	}
	for p := range s.routes {
		if _, exists := now[p]; !exists {
			s.set(p, nil, changed)
		}
	}
	s.changed(changed)
}

func (s *Sources) links(r *model.Route) []string {
	var out []string
	for _, h := range r.NextHops {
		if link := s.pods[h.Addr]; link != "" {
			out = append(out, link)
		}
	}
	return out
}

func (s *Sources) set(p netip.Prefix, podLinks []string, changed map[string]struct{}) {
	was := s.routes[p]
	if slices.Equal(was, podLinks) {
		return
	}
	for _, link := range slices.Concat(was, podLinks) {
		changed[link] = struct{}{}
	}
	if s.routes[p] = podLinks; podLinks == nil {
		delete(s.routes, p)
	}
}

func (s *Sources) changed(links map[string]struct{}) {
	if len(links) > 0 {
		s.notify(links)
		s.save()
	}
}

func (s *Sources) notify(changed map[string]struct{}) {
	for link := range changed {
		var nets []netip.Prefix
		for p, podLinks := range s.routes {
			if slices.Contains(podLinks, link) {
				nets = append(nets, p)
			}
		}
		slices.SortFunc(nets, netip.Prefix.Compare)
		s.grant(link, nets)
	}
}
