package fabric

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

func boxOf(id string) string { return fmt.Sprintf(".box[data-item=%q]", id) }

func labelOf(title string) string { return fmt.Sprintf(".label[title*=%q]", title) }

// openBox clicks a box and waits for its view.
func (b *browser) openBox(id, name string) {
	b.t.Helper()
	b.click(boxOf(id))
	b.awaitText("#map-path [aria-current]", name)
}

func (b *browser) searchMap(text string) {
	b.t.Helper()
	eval[any](b, "document.activeElement.blur()")
	b.press("/", text)
}

// mapFaults returns overlapping elements, lines through boxes, and lines that do not lead from the source to the destination.
const mapFaults = `(() => {
	const faults = [];
	const near = (p, r, d) => p.x > r.left - d && p.x < r.right + d && p.y > r.top - d && p.y < r.bottom + d;
	const measure = (parent, s) => [...parent.querySelectorAll(s)].map((e) => ({ id: e.dataset.item, ...e.getBoundingClientRect().toJSON() }));
	const all = measure(document, '#map-canvas [data-item]');
	all.forEach((a, i) => all.slice(0, i).forEach((b) => {
		if (a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom) faults.push(a.id + ' covers ' + b.id);
	}));
	for (const c of document.querySelectorAll('.component')) {
		const [boxes, labels, frame] = [measure(c, '.box'), measure(c, '.label').reverse(), c.getBoundingClientRect()];
		const scale = frame.width / parseFloat(c.style.width);
		labels.forEach((label, i) => {
			const path = c.querySelectorAll('.target')[i];
			const points = Array.from({ length: 41 }, (_, n) => path.getPointAtLength(path.getTotalLength() * n / 40))
				.map((p) => ({ x: frame.x + p.x * scale, y: frame.y + p.y * scale }));
			const [from, to] = JSON.parse(label.id).map((id) => boxes.find((b) => b.id === id));
			if (!near(points[0], from, 2) || !near(points[40], to, 9)) faults.push(label.id + ' misses its ends');
			for (const b of boxes) if (points.some((p) => near(p, b, -2))) faults.push(label.id + ' crosses ' + b.id);
		});
	}
	if (document.querySelectorAll('.edge').length > 48) faults.push('too many lines');
	if (document.documentElement.scrollWidth > innerWidth) faults.push('the page is wider than the window');
	return faults;
})()`

// checkMap checks the geometry of the map, and takes its picture.
func (b *browser) checkMap(name string) {
	b.t.Helper()
	b.await("document.querySelector('.box')")
	eval[any](b, "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
	if faults := eval[[]string](b, mapFaults); len(faults) > 0 {
		b.t.Errorf("%s: %q", name, faults)
	}
	b.picture(name)
}

func (b *browser) wantBoxes(want ...string) {
	b.t.Helper()
	if got := eval[[]string](b, "[...document.querySelectorAll('.box')].map((e) => e.dataset.item).sort()"); !slices.Equal(got, want) {
		b.t.Errorf("the boxes are %q, want %q", got, want)
	}
}

// TestMap_Slow follows a denied edge from its namespace to its rule and to explain.
func TestMap_Slow(t *testing.T) {
	w := shop()
	b := w.show(t, "")
	wantQueries := func(want ...string) {
		t.Helper()
		w.locked(func() {
			if !slices.Equal(w.queries, want) {
				t.Errorf("the agent received %q, want %q", w.queries, want)
			}
		})
	}
	wantQueries()
	b.click("#views a:last-child")
	b.checkMap("map-10")
	b.wantBoxes("billing/", "kube-system/", "monitoring/", "nodes", "private network", "public network", "shop/")
	b.awaitText(boxOf("private network"), "192.168.40.5") // calico#11078

	// Workloads with the same app.kubernetes.io/name have their own boxes (hubble-ui#721).
	b.openBox("shop/", "shop")
	b.wantBoxes("billing/payments", "billing/reports", "public network", "shop/cache", "shop/cart", "shop/catalog", "shop/db", "shop/orders", "shop/web")
	b.awaitText("#map-shared", "6 workloads → kube-system/coredns", "monitoring/prometheus → 6 workloads", "3 nodes → 6 workloads")
	b.awaitText(labelOf("Denied: shop/web → shop/db"), "✕ 5432")
	b.click(labelOf("shop/web → shop/db"))
	b.awaitText("#map-edge", "tcp/5432 · 37 attempts", "shop/db:5432", "111 packets, 6.7 kB", "NetworkPolicy shop/db ingress rule 1", "action: Deny")
	b.await("!document.querySelector('.rule .warn')")
	b.checkMap("service-map")
	b.press("Tab", "Tab", "Tab", "Enter")
	b.awaitText("#answer", "shop/web-0 shop/db-1:5432 tcp", "TCP 10.244.0.0 > 10.244.0.64:5432 does not arrive")
	b.picture("map-explain")
	b.press("Escape")
	b.awaitText(":focus", "Explain with current pods")
	b.press("Escape", "ArrowRight", "Enter")
	b.awaitText("#map-path [aria-current]", "db")
	b.window(1360, 700, "dark")
	b.checkMap("map-workload-dark")
	b.awaitText("#map-list", "role=db")
	b.press("Escape")
	b.awaitText("#map-path [aria-current]", "shop")
	b.await("document.activeElement.dataset.item === 'shop/db'")

	b.window(420, 900, "light")
	b.checkMap("map-narrow")
	b.click(labelOf("billing/reports → shop/db"))
	b.awaitText("#map-edge", "action: Deny")
	b.click("#map-edge .action")
	b.awaitText("#map-edge", "No pod of billing/reports is running now.")
	b.window(1360, 700, "light")
	b.press("Escape", "Escape")
	b.awaitText("#map-path [aria-current]", "All namespaces")
	b.click("#map-denied")
	b.wantBoxes("billing/reports", "shop/db", "shop/web")
	b.searchMap("203.0.113.18")
	b.awaitText("#map-canvas", "No flow matches")
	b.click("#map-denied")
	b.wantBoxes("public network", "shop/web")
	b.searchMap("role=cart 6379") // any label works (hubble-ui#979)
	b.wantBoxes("shop/cache", "shop/cart")

	// The selected edge survives a new response (hubble-ui#130).
	b.click(labelOf("shop/cart → shop/cache"))
	w.locked(func() { w.add("shop/cart", "shop/cache", 6379, 4) })
	eval[any](b, "document.querySelector('#map-period').focus()")
	b.press("ArrowDown")
	b.awaitText("#map-edge", "100 connections")
	wantQueries("since=1h0m0s", "since=6h0m0s")

	w.change("n2", dropSession("10.10.0.2", "connection refused"))
	b.await("document.querySelector('#n-n2.s4')")
	b.click("#views a")
	b.await("document.querySelector('.wire.down')?.getBoundingClientRect().height > 20")
}

// TestMapStates_Slow checks empty and incomplete responses, and unusual flows.
func TestMapStates_Slow(t *testing.T) {
	w := shop()
	rows := w.segment.Rows
	w.disabled, w.segment.Rows = true, nil
	b := w.show(t, "#map")
	refresh := func(change func()) {
		w.locked(change)
		b.click("#map-refresh")
	}
	b.awaitText("#map-canvas", "Recording is off", flows.EnableHint)
	b.picture("map-off")
	refresh(func() { w.disabled, w.silent = false, "n3" })
	b.awaitText("#map-canvas", "No flows in this period")
	b.awaitText("#map-gaps", "n3: did not answer")
	refresh(func() { w.segment.Rows = rows })
	b.openBox("shop/", "shop")

	// The lines follow the boxes when further flows arrive (hubble-ui#693).
	const markup = `<u>"a" & 100%`
	refresh(func() {
		w.segment.Gaps = []flows.Gap{{Kind: flows.Damaged, Detail: markup}}
		w.segment.Pools = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}
		w.add("shop/web", "shop/"+markup, 80, 1).Counters = flows.Counters{Midstream: 1, Packets: 1}
		w.add("shop/db", "shop/db", 7000, 1, dbRule(0)).First -= 24 * 3_600_000
		w.add("shop/db", "shop/web", 0, 1).Port = flows.Port{Protocol: model.ProtocolICMP, Number: 8 << 8}
		w.add("shop/web", "2001:db8::1", 53, 1)
		w.add("shop/web", "n2", 0, 1).Port.Protocol = 47
		w.add("10.244.7.7", "shop/web", 22, 1)
		w.add("10.1.1.1", "shop/web", 0, 60000, dbRule(1)).Port.Other = true
	})
	b.checkMap("map-unusual")
	b.openBox("shop/"+markup, markup)
	b.awaitText("#map-list", "role="+markup, "no new connections")
	b.click("#map-list button")
	b.awaitText("#map-edge", markup, "may be reversed")
	b.awaitText("#map-gaps", markup)
	b.await("!document.querySelector('u')")
	eval[any](b, "history.back()")
	b.click(labelOf("shop/db → shop/db")) // the index may refer to another rule now (antrea#7438)
	b.awaitText("#map-edge", "The policy was changed 2 h ago, after this flow began.")
	for _, x := range [][2]string{
		{"shop/db → shop/web", "shop/db-1 shop/web-0"},
		{"shop/web → public network", "shop/web-0 [2001:db8::1]:53 udp"},
		{"public network → shop/web", "203.0.113.7 198.51.100.10:443 tcp"},
		{"shop/web → node n2", "shop/web-0 n2 47"},
		{"unknown pod → shop/web", "The pod is unknown"},
		{"private network → shop/web", "The port was not recorded."},
	} {
		b.click(labelOf(x[0]))
		b.await("document.querySelector('#map-edge .action') && !document.querySelector('.rule > b:only-child')")
		b.click("#map-edge .action")
		b.awaitText("#answer-title, #map-edge [role=alert]", x[1])
		b.press("Escape")
	}
	eval[any](b, "location.hash = '#map/gone%'")
	b.awaitText("#map-canvas", "This name has no flows")
}

// TestLargeMap_Slow checks that 500 workloads need few lines, and that all boxes and denied edges are shown.
func TestLargeMap_Slow(t *testing.T) {
	for _, x := range []struct {
		namespaces, workloads int
		api                   string
	}{{40, 13, "api"}, {1, 500, "shop-api"}} {
		name := fmt.Sprintf("map-500-in-%d", x.namespaces)
		t.Run(name, func(t *testing.T) {
			b := large(t, x.namespaces).show(t, "")
			step := func(what string, do func()) {
				before := b.busyTime()
				do()
				t.Logf("%s keeps the page busy for %v", what, b.busyTime()-before)
				b.checkMap(name + "-" + what)
			}
			count := func(selector string, want int) {
				t.Helper()
				if got := eval[int](b, fmt.Sprintf("document.querySelectorAll(%q).length", selector)); got != want {
					t.Errorf("%s: %d elements, want %d", selector, got, want)
				}
			}
			b.window(1440, 900, "light")
			step("cluster", func() { b.click("#views a:last-child"); b.await("document.querySelector('.box')") })
			count(".box.is-workload", x.namespaces+2)
			b.awaitText("#map-shared", "500 workloads → kube-system/coredns", "monitoring/prometheus → 500 workloads")
			step("denied", func() { b.click("#map-denied") })
			count(".edge.denied", 7)
			b.click("#map-denied")
			step("namespace", func() { b.openBox("shop/", "shop") })
			count(".box.inside", x.workloads)
			count(".edge.denied", eval[int](b, "document.querySelectorAll('#map-list .bad').length"))
			step("peers", func() { b.point(boxOf("shop/" + x.api)); b.await("document.querySelector('.box.client')") })
			b.click(labelOf("coredns"))
			count("#map-edge details", min(x.workloads, 40))
			if x.workloads > 40 {
				b.await("document.querySelector('#map-edge .action')")
				b.click("#map-edge .rest")
				count("#map-edge details", 240)
			}
			step("workload", func() { b.openBox("shop/"+x.api, x.api) })
			step("nodes", func() {
				eval[any](b, "location.hash = '#map/nodes'")
				b.awaitText(boxOf("node n2"), "10.10.0.11")
			})
			step("dns", func() {
				eval[any](b, "location.hash = '#map/kube-system%2Fcoredns'")
				b.awaitText("#map-path", "coredns")
			})
		})
	}
}

// TestMapOfManyDenials_Slow checks that a denied edge outside the graph is still marked at its boxes.
func TestMapOfManyDenials_Slow(t *testing.T) {
	w := newTraffic()
	for i := range 60 {
		w.add(fmt.Sprintf("shop/kube-prometheus-stack-kube-state-metrics-%d", i), "shop/db", 5432, 1, dbRule(1))
	}
	b := w.show(t, "#map/shop%2F")
	b.checkMap("map-denials")
	if n := eval[int](b, "document.querySelectorAll('.label.denied, #map-tiles i').length"); n != 60 {
		t.Errorf("%d of 60 denied edges are marked", n)
	}
}
