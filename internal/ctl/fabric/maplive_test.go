package fabric

import (
	"fmt"
	"testing"
)

// TestLiveMap_Slow zooms and pans. The position and the focus stay while a denial ends and a flow appears.
func TestLiveMap_Slow(t *testing.T) {
	w := shop()
	b := w.show(t, "#map/shop%2F")
	b.await("document.querySelector('.box')")
	const width, left = "document.querySelector('.component').getBoundingClientRect().width", "document.querySelector('#map-graph').scrollLeft"
	fitted := eval[float64](b, width)
	for range 4 {
		b.click("#map-larger")
	}
	if zoomed := eval[float64](b, width); zoomed < 2*fitted {
		t.Errorf("the graph is %.0f pixels wide, and was %.0f", zoomed, fitted)
	}
	before := eval[float64](b, left)
	for _, e := range []struct {
		kind string
		x    int
	}{{"mousePressed", 600}, {"mouseMoved", 550}, {"mouseMoved", 500}, {"mouseReleased", 500}} {
		b.do("Input.dispatchMouseEvent", map[string]any{"type": e.kind, "x": e.x, "y": 350, "button": "left", "buttons": 1, "clickCount": 1}, nil)
	}
	b.await(fmt.Sprintf("Math.abs(%s - %f) < 2 && location.hash === '#map/shop%%2F'", left, before+100))
	b.picture("map-zoomed")

	b.click("#map-live")
	b.await("performance.getEntriesByType('resource').filter((e) => e.name.includes('flows/all')).length === 2")
	eval[any](b, fmt.Sprintf("document.querySelector(%q).focus({preventScroll: true})", boxOf("shop/db")))
	w.locked(func() {
		w.add("shop/db", "shop/backup", 873, 1)
		for i := range w.segment.Rows {
			if r := &w.segment.Rows[i]; r.Denied && r.Started == 6 {
				r.Last -= 20 * 60_000
			}
		}
	})
	b.awaitText(labelOf("Denied earlier: billing/reports → shop/db"), "20 min ago")
	b.awaitText(labelOf("Denied: shop/web → shop/db"), "✕ 5432")
	b.awaitText(boxOf("shop/backup"), "backup")
	b.await(fmt.Sprintf("document.activeElement.dataset.item === 'shop/db' && Math.abs(%s - %f) < 2", left, before+100))
	b.press("0")
	b.checkMap("map-past")
}

func TestMapFoldsDNS_Slow(t *testing.T) {
	w := newTraffic()
	w.add("shop/web", "shop/db", 5432, 1)
	w.add("shop/web", "kube-system/coredns", 53, 1)
	w.add("shop/db", "kube-system/coredns", 53, 1, dbRule(1))
	b := w.show(t, "#map/shop%2F")
	b.awaitText("#map-shared", "shop/web → kube-system/coredns")
	b.awaitText("#map-graph "+labelOf("Denied: shop/db → kube-system/coredns"), "udp/53")
}
