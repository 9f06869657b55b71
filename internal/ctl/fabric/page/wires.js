// Draws the sessions as lines between the boxes that picture.js has laid out.
import { $, svg } from './dom.js';
import { countUp, worst } from './topology.js';

const layer = $('#wires');
const laneGap = 5; // pixels between the parallel lines of shared hubs
export const lanes = 6;

// draw replaces the lines. find returns the element of a node or hub, and parts the elements of a rack.
export function draw(topology, find, parts) {
  const origin = layer.getBoundingClientRect();
  const box = (e) => {
    const r = e.getBoundingClientRect();
    const [left, top] = [r.left - origin.left, r.top - origin.top];
    return { left, top, right: left + r.width, bottom: top + r.height, x: left + r.width / 2, y: top + r.height / 2, width: r.width };
  };
  const lines = [];
  const marks = [];
  const line = (d, state, ends, bundle) => lines.push(svg('path', { d, class: `wire ${state}${bundle ? ' bundle' : ''}`, 'data-ends': JSON.stringify(ends) }));
  const mark = (x, y, state, text = { down: '✕', degraded: '!', unknown: '?' }[state]) => {
    if (!text) return;
    const width = Math.max(18, 11 + 7 * text.length);
    marks.push(svg('g', { class: `mark ${state}` }, svg('rect', { x: x - width / 2, y: y - 9, width, height: 18, rx: 9 }), svg('text', { x, y: y + 4 }, text)));
  };

  // session draws one session, from the bottom of a hub to the hub's port on a node's card.
  const session = (from, hub, s) => {
    const card = find(s.node.name);
    const port = [...card.querySelectorAll('.knot')].find((k) => k.dataset.hub === hub.id);
    const [a, b] = [box(from), box(port || card)];
    const x = a.x + Math.max(-0.3, Math.min(0.3, (b.x - a.x) / 1200)) * a.width;
    const middle = (a.bottom + b.top) / 2;
    line(`M${x} ${a.bottom}C${x} ${middle} ${b.x} ${middle} ${b.x} ${b.top}`, s.state, [hub.id, s.node.name]);
    mark(x + (b.x - x) * 0.784, a.bottom + (b.top - a.bottom) * 0.658, s.state, s.rate); // the curve at t = 0.7, away from the crossings
  };

  for (const rack of topology.racks) {
    const { element, block, uplinks } = parts(rack.name);
    const sources = [...rack.hubs.map((hub) => [find(hub.id), hub, hub.sessions]), ...rack.uplinks.map((u, i) => [uplinks[i], u.hub, u.sessions])];
    for (const [from, hub, sessions] of sources) {
      if (topology.cards) {
        for (const s of sessions) session(from, hub, s);
        continue;
      }
      const [a, b, state] = [box(from), box(block), worst(sessions)];
      const rate = state === 'lossy' && sessions.find((s) => s.rate).rate;
      line(`M${a.x} ${a.bottom}V${b.top}`, state, [hub.id], true);
      mark(a.x, b.top - (topology.roomy ? 28 : 16), state, rate || `${countUp(sessions)}/${sessions.length}`);
    }
    // A shared hub has its own lane, along the left margin and above each row of racks.
    rack.uplinks.forEach(({ hub, sessions }, i) => {
      const lane = (topology.shared.indexOf(hub) % lanes) * laneGap;
      const [a, b, top] = [box(find(hub.id)), box(uplinks[i]), box(element).top];
      const first = box(parts(topology.racks[0].name).element).top;
      const [y0, y] = [first - 9 - lane, top - 9 - lane];
      const state = sessions.every((s) => s.state === 'down') ? 'down' : 'up';
      line(`M${a.x} ${a.bottom}V${y0}${top > first ? `H${2 + lane}V${y}` : ''}H${b.x}V${b.top}`, state, [hub.id], true);
    });
  }
  for (const hub of topology.shared) {
    for (const s of hub.sessions) if (topology.direct || s.node.reflector) session(find(hub.id), hub, s);
    for (const router of (hub.next || []).filter((r) => find(r.id))) {
      const [a, b] = [box(find(hub.id)), box(find(router.id))];
      const detour = b.top - a.bottom > 100 ? `H2V${b.top - 20}` : ''; // along the margin, to a lower row of racks
      line(`M${a.x} ${a.bottom}V${a.bottom + 11}${detour}H${b.x}V${b.top}`, 'lossy', [hub.id, router.id]);
    }
  }

  for (const l of topology.links) {
    const [a, b] = [box(find(l.node.name)), box(find(l.other))].sort((p, q) => p.x - q.x);
    const ends = [l.node.name, l.other];
    if (l.node.reflector && (Math.abs(a.y - b.y) > 40 || b.left - a.right < 130)) {
      line(`M${a.right} ${a.y}L${b.left} ${b.y}`, l.state, ends);
      mark((a.right + b.left) / 2, (a.y + b.y) / 2, l.state);
      continue;
    }
    // An arc runs below the nodes, or above the reflectors. A longer arc is deeper and starts further out.
    const span = (b.x - a.x) / origin.width;
    const [x1, x2] = [a.x + a.width * (0.35 - 0.6 * span), b.x - b.width * (0.35 - 0.6 * span)];
    const [y1, y2] = l.node.reflector ? [a.top, b.top] : [a.bottom, b.bottom];
    const depth = l.node.reflector ? -20 : 16 + span * (origin.height - y1 - 16) * 1.4;
    line(`M${x1} ${y1}C${x1} ${y1 + depth} ${x2} ${y2 + depth} ${x2} ${y2}`, l.state, ends);
    mark((x1 + x2) / 2, (y1 + y2) / 2 + depth * 0.75, l.state);
  }
  const faulty = (e) => Number(!e.classList.contains('up')); // drawn last, on top
  layer.replaceChildren(...lines.sort((a, b) => faulty(a) - faulty(b)), ...marks);
}

// highlight emphasizes the lines of the node or hub id.
export function highlight(id) {
  for (const e of layer.querySelectorAll('.wire')) e.classList.toggle('selected', JSON.parse(e.dataset.ends).includes(id));
}
