package fabric

import (
	"flag"
	"maps"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

var pictures = flag.String("pictures", "", "write screenshots to this `directory`; fabric.png and service-map.png are for docs/images")

// picture writes a screenshot if -pictures is set.
func (b *browser) picture(name string) {
	b.t.Helper()
	if *pictures != "" {
		b.await("!document.querySelector('main:not([hidden]) .changed')")
		b.screenshot(filepath.Join(*pictures, name+".png"))
	}
}

// pauseForPicture separates two events on the timeline of a screenshot.
func (b *browser) pauseForPicture() {
	if *pictures != "" {
		time.Sleep(4 * time.Second)
	}
}

// show opens the page in a browser and waits until all nodes have reported.
func show(t *testing.T, w *world) *browser {
	t.Helper()
	_, url := serve(t, w)
	b := open(t)
	b.window(1360, 700, "light")
	b.do("Page.navigate", map[string]any{"url": url}, nil)
	b.await("document.querySelector('.node') && !document.querySelector('.node.waiting')")
	return b
}

// TestPage_Slow checks that cluster changes appear on the page, and that it is usable by keyboard.
func TestPage_Slow(t *testing.T) {
	w := newWorld(2, 3)
	b := show(t, w)
	if text := eval[string](b, "document.querySelector('#troubles').innerText"); !strings.Contains(text, "No problems") {
		t.Errorf("a healthy cluster shows %q", text)
	}

	restore := func(o *status.Outline) {
		for a, p := range o.Peers {
			p.State, p.Note = established, ""
			o.Peers[a] = p
		}
	}
	for range 2 {
		w.change("n2", dropSession("10.10.0.2", "hold timer expired"))
		b.await("document.querySelector('#flaps').innerText.includes('Down since')")
		b.pauseForPicture()
		w.change("n2", restore)
		b.await("document.querySelector('#flaps').innerText.includes('Up since')")
		b.pauseForPicture()
	}
	w.change("n2", dropSession("10.10.0.2", "connection refused"))
	t.Logf("a lost session is shown after %v", b.await("document.querySelector('#troubles').innerText.includes('No BGP session with 10.10.0.2 (tor1b, AS 65001)') && document.querySelector('#n-n2.s4 .knot.down')"))
	b.await("document.querySelector('#troubles').innerText.includes('connection refused') && document.querySelector('#flaps').innerText.includes('3 drops')")
	b.picture("fabric")
	w.change("n5", func(o *status.Outline) { o.Drain = &status.Drain{By: []string{"causewayctl drain"}, Since: time.Now()} })
	t.Logf("a drain is shown after %v", b.await("document.querySelector('#n-n5.drained')?.innerText.includes('drained')"))
	w.change("n2", denyFlow("10.244.0.1", "10.244.0.64", "NetworkPolicy shop/db ingress rule 0", 5432, false))
	t.Logf("a refused flow is shown after %v", b.await("document.querySelector('#flows').innerText.includes('billing/db-1 → shop/db-16 tcp 5432')"))
	w.change("n2", restore)
	b.await("document.querySelector('#n-n2.s2 .knot.degraded') && document.querySelector('#troubles').innerText.includes('Flapping BGP session with 10.10.0.2')")
	b.await("!document.querySelector('#n-n2.s4') && document.querySelector('#log').innerText.includes('is up')")

	b.press("/", "shop/web-0 shop/db-1:5432", "Enter")
	b.await("document.activeElement.id === 'answer-title'")
	answer := eval[string](b, "document.querySelector('#answer').innerText")
	for _, want := range []string{"TCP 10.244.0.0 > 10.244.0.64:5432 does not arrive", "On n2 workload ingress of Pod shop/db-1: no rule of tier default matched. Remedy: a policy must allow it"} {
		if !strings.Contains(answer, want) {
			t.Errorf("explain shows %q, want %q", answer, want)
		}
	}
	const hops = "[...document.querySelectorAll('.path > li')].map((e) => e.className + ' ' + (e.querySelector('b') || e.firstChild).textContent).join()"
	if got, want := eval[string](b, hops), "end shop/web-0,hop passes n1,hop stops n2,end unreached shop/db-1:5432"; got != want {
		t.Errorf("the path is %q, want %q", got, want)
	}
	b.await("document.querySelector('#n-n2.drops') && document.querySelector('#n-n1.among:not(.drops)')")
	b.picture("explain")
	b.press("Escape")
	b.await("document.querySelector('#answer').hidden && !document.querySelector('.drops')")
	b.press("/", "10.244.0.130", "Enter") // an address of n3's block
	b.await("document.querySelector('#node-title')?.innerText === 'n3'")
	w.change("n3", func(o *status.Outline) { o.Fields = []status.Row{{Name: "Revision", Value: "r42"}} })
	b.await("[...document.querySelectorAll('#node dt')].some((e) => e.textContent === 'Revision' && e.nextSibling.textContent === 'r42')")
	eval[any](b, "document.querySelector('#picture').focus()")
	b.press("ArrowRight", "Enter")
	if got := eval[string](b, "document.querySelector('#node-title').innerText + document.querySelector('#picture').getAttribute('aria-activedescendant')"); got != "n4n-n4" {
		t.Errorf("the arrow keys lead to %s", got)
	}
	b.press("ArrowUp", "Enter")
	b.await("document.querySelector('#node-title').innerText === 'tor2a' && document.querySelectorAll('.wire.selected').length === 3")
	if messages := b.console(); len(messages) > 0 {
		t.Errorf("the page's console: %v", messages)
	}
}

// TestLargePage_Slow checks that 1,000 nodes are drawn, and that a change of one node redraws only its rack.
func TestLargePage_Slow(t *testing.T) {
	w := newWorld(40, 25)
	state, url := serveState(t, w)
	b := open(t)
	b.do("Page.navigate", map[string]any{"url": url}, nil)
	b.await("document.querySelector('.node')")
	if n := eval[int](b, "document.querySelectorAll('.tiles .node').length"); n != 1000 {
		t.Errorf("%d nodes are shown", n)
	}
	eval[any](b, `window.touched = new Set(); new MutationObserver((all) => all.forEach((m) => touched.add(m.target.closest('.rack')?.ariaLabel)))
		.observe(document.querySelector('#picture'), {subtree: true, childList: true, attributes: true})`)
	before := b.busyTime()
	lost := *w.outlines["n77"]
	lost.Peers = maps.Clone(lost.Peers)
	dropSession("10.10.3.2", "connection refused")(&lost)
	state.setOutline("n77", &lost)
	b.await("document.querySelector('#n-n77.s4')")
	t.Logf("to show one lost session takes %v", b.busyTime()-before)
	if racks := eval[string](b, "[...touched].filter(Boolean).join()"); racks != "rack4" {
		t.Errorf("one session that is lost changes %s", racks)
	}
}

// TestGuard checks that requests without the token, or from another origin, are rejected.
func TestGuard(t *testing.T) {
	_, url := serve(t, newWorld(1, 1))
	base, _, _ := strings.Cut(url, "?")
	get := func(url string, change func(*http.Request)) (int, []*http.Cookie) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		change(r)
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if !strings.Contains(res.Header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: no policy forbids requests to others", url)
		}
		return res.StatusCode, res.Cookies()
	}
	code, cookies := get(url, func(*http.Request) {})
	if code != http.StatusOK || len(cookies) != 1 || !cookies[0].HttpOnly || cookies[0].SameSite != http.SameSiteStrictMode {
		t.Fatalf("the printed address answers %d, %v", code, cookies)
	}
	for name, x := range map[string]struct {
		url    string
		change func(*http.Request)
		want   int
	}{
		"with the cookie": {base + "find?q=n1", func(r *http.Request) { r.AddCookie(cookies[0]) }, http.StatusOK},
		"by a tunnel": {base + "find?q=n1", func(r *http.Request) {
			r.AddCookie(cookies[0])
			r.Host = strings.Replace(r.Host, "127.0.0.1", "localhost", 1)
		}, http.StatusOK},
		"without":                {base + "events", func(*http.Request) {}, http.StatusForbidden},
		"the map without":        {base + "flows/all?since=1h", func(*http.Request) {}, http.StatusForbidden},
		"a wrong token":          {base + "?token=x", func(*http.Request) {}, http.StatusForbidden},
		"the token elsewhere":    {strings.Replace(url, "/?", "/events?", 1), func(*http.Request) {}, http.StatusForbidden},
		"another name":           {url, func(r *http.Request) { r.Host = "example.org" }, http.StatusForbidden},
		"a page of another port": {base + "find?q=n1", func(r *http.Request) { r.AddCookie(cookies[0]); r.Header.Set("Sec-Fetch-Site", "same-site") }, http.StatusForbidden},
	} {
		if code, _ := get(x.url, x.change); code != x.want {
			t.Errorf("%s: %d, want %d", name, code, x.want)
		}
	}
}
