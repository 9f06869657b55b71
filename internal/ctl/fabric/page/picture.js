// Draws the boxes of the topology: shared hubs above the racks, and each rack's routers above its nodes. Only changed
// boxes are redrawn.
import { $, el, glyph, plural, svg } from './dom.js';
import { countUp, state, worst } from './topology.js';
import * as wires from './wires.js';

const picture = $('#picture');
const shownReasons = 2; // in a rack of tiles

const items = new Map(); // elements of nodes by name, and of other hubs by id
const racks = new Map(); // by name: {element, title, tier, block, reasons, uplinks}
let topology = null;
let active = ''; // the item with the keyboard focus
let selected = '';
let marked = null; // Set of highlighted nodes
let dropping = new Set(); // nodes that drop the explained packet

const elementOf = (id) => items.get(id);

// setChildren replaces the children of e only if they differ.
function setChildren(e, children) {
  if (e.children.length !== children.length || children.some((c, i) => e.children[i] !== c)) e.replaceChildren(...children);
}

// update calls fill if data differs from the data that e last displayed.
function update(e, data, fill) {
  const key = JSON.stringify(data);
  if (e.key !== key) fill();
  e.key = key;
  return e;
}

function item(id, domID) {
  if (!items.has(id)) items.set(id, el('div', { role: 'option', id: domID, 'data-item': id }));
  return items.get(id);
}

// drawNode draws a card, or a tile in a large cluster. ports are the node's sessions as [hub id, state].
function drawNode(n, ports = []) {
  const e = item(n.name, `n-${n.name}`);
  const card = topology.cards || Boolean(n.reflector);
  const looks = `s${n.level}${n.drained ? ' drained' : ''}${n.waiting ? ' waiting' : ''}`;
  const flags = `${n.name === active ? ' active' : ''}${marked?.has(n.name) ? ' among' : ''}${dropping.has(n.name) ? ' drops' : ''}`;
  return update(e, [looks, flags, card, topology.named, ports, n.reason, n.rack, n.pods, n.blocks, n.address, n.reflector], () => {
    const changed = e.looks !== undefined && e.looks !== looks && !e.looks.includes('waiting');
    const label = `${state(n)}${n.reason ? `: ${n.reason}` : ''}`;
    const symbol = n.waiting ? '…' : glyph(n.level || Number(Boolean(n.drained)));
    e.looks = looks;
    e.className = `node ${card ? 'card' : 'tile'} ${looks}${flags}${changed ? ' changed' : ''}${n.reflector ? ' reflector' : ''}`;
    e.title = `${n.name}: ${label}`;
    e.setAttribute('aria-label', `${n.name}, ${n.reflector ? 'route reflector, ' : ''}${n.rack}: ${label}, ${plural(n.pods, 'pod')}`);
    if (!card) {
      e.replaceChildren(`${looks === 's0' ? '' : symbol} ${topology.named ? n.name : ''}`.trim());
      return;
    }
    const blocks = n.blocks || [];
    e.replaceChildren(
      el('div.ports', {}, ...ports.map(([hub, s]) => el(`span.knot.${s}`, { 'data-hub': hub }))),
      el('div.name', {}, el('b', {}, n.name), el('i.glyph', {}, symbol)),
      n.reflector ? el('div.quiet', {}, 'route reflector') : '',
      el('div.mono.quiet', {}, (n.address || '').split('/')[0]),
      n.reflector ? '' : el('div.mono.quiet', {}, blocks.length > 1 ? `${blocks[0]} +${blocks.length - 1}` : blocks[0] || 'no block'),
      looks !== 's0' ? el('div.reason', {}, el('b', {}, state(n)), n.reason ? el('span', {}, n.reason) : '') : n.reflector ? '' : el('div.pods', {}, plural(n.pods, 'pod')));
  });
}

function drawHub(h, ports) {
  if (h.node) return drawNode(h.node, ports.get(h.name));
  const e = item(h.id, `r-${encodeURIComponent(h.id)}`);
  const [up, s] = [countUp(h.sessions), worst(h.sessions)];
  const count = h.rate ? `loses ${h.rate}` : `${up} of ${h.sessions.length} ${h.kind === 'mesh' ? 'nodes ' : ''}up`;
  return update(e, [h.name, h.address, count, s], () => {
    const label = [h.name, h.address, h.asn && `AS ${h.asn}`, count].filter(Boolean).join(', ');
    e.className = `hub ${h.kind} ${s}${up ? '' : ' dead'}${h.rate ? ' loses' : ''}${h.id === active ? ' active' : ''}`;
    e.title = label;
    e.setAttribute('aria-label', `${h.kind} ${label}`);
    const icon = h.kind === 'mesh' ? 'M3 3h10v10H3zl10 10M13 3L3 13' : 'M2 5h11l-3-3M14 11H3l3 3';
    e.replaceChildren(el('div.name', {}, svg('svg', { viewBox: '0 0 16 16' }, svg('path', { d: icon })), el('b', {}, h.name)),
      h.address ? el('div.mono.detail', {}, h.address) : '', el('div.detail', {}, h.asn && !h.rate ? `AS ${h.asn} · ` : '', el('span.count', {}, count)));
  });
}

function drawRack(rack, ports) {
  if (!racks.has(rack.name)) {
    const r = { title: el('h3'), tier: el('div.tier'), block: el('div.nodes'), reasons: el('div.reasons'), uplinks: [] };
    r.element = el('div.rack', { role: 'group', 'aria-label': rack.name }, r.tier, r.block, r.reasons, r.title);
    racks.set(rack.name, r);
  }
  const r = racks.get(rack.name);
  const size = rack.nodes.length + rack.hubs.filter((h) => h.node).length;
  update(r.title, [size, rack.nodes.length, rack.hubs.length], () => {
    r.title.replaceChildren(el('span', { title: rack.name }, rack.name), el('span', {}, plural(size, 'node')));
    r.element.style.setProperty('--columns', Math.max(rack.nodes.length, rack.hubs.length));
  });
  update(r.tier, rack.uplinks.map((u) => u.hub.name), () => {
    r.uplinks = rack.uplinks.map((u) => el('div.uplink', { title: u.hub.name }, u.hub.name));
  });
  setChildren(r.tier, [...rack.hubs.map((h) => drawHub(h, ports)), ...r.uplinks]);
  setChildren(r.block, rack.nodes.map((n) => drawNode(n, topology.cards ? ports.get(n.name) : [])));
  const faulty = topology.cards ? [] : rack.nodes.filter((n) => n.level > 1).sort((a, b) => b.level - a.level);
  const reasons = [...new Set(faulty.map((n) => n.reason))].slice(0, shownReasons).map((reason) => {
    const same = faulty.filter((n) => n.reason === reason);
    return [same[0].level, `${same.length > 1 ? plural(same.length, 'node') : same[0].name}: ${reason}`];
  });
  update(r.reasons, reasons, () => r.reasons.replaceChildren(...reasons.map(([level, text]) => el(`p.s${level}`, { title: text }, `${glyph(level)} ${text}`))));
  return r.element;
}

// portsOf returns, for each node, the [hub id, state] of its sessions from left to right.
function portsOf(t) {
  const ports = new Map();
  for (const h of [...t.racks.flatMap((r) => r.hubs), ...t.shared]) {
    for (const s of h.sessions) ports.set(s.node.name, [...(ports.get(s.node.name) || []), [h.id, s.state]]);
  }
  return ports;
}

// columns returns the number of racks in a row of tiles, so that the rows are about equally long.
function columns() {
  const count = Math.max(1, topology.racks.length);
  const width = Math.max(topology.named ? 250 : 170, ...topology.racks.map((r) => 80 * (r.hubs.length + r.uplinks.length)));
  const fit = Math.max(1, Math.floor($('#racks').clientWidth / width));
  return Math.ceil(count / Math.ceil(count / fit));
}

function drawWires() {
  if (!topology || !picture.offsetWidth) return; // the ResizeObserver calls it when the picture is shown again
  picture.style.setProperty('--racks', columns());
  wires.draw(topology, elementOf, (name) => racks.get(name));
  wires.highlight(selected);
}

// draw shows a result of topology.build.
export function draw(t = topology) {
  if (!t) return;
  topology = t;
  const classes = {
    cards: t.cards, tiles: !t.cards, named: t.named, roomy: t.roomy, direct: t.direct, chosen: Boolean(marked),
    linked: t.direct && t.links.some((l) => !l.node.reflector), routed: t.hubs.size > 0,
  };
  for (const [name, on] of Object.entries(classes)) picture.classList.toggle(name, on);
  picture.style.setProperty('--lanes', t.direct ? 0 : Math.min(t.shared.length, wires.lanes));
  picture.style.setProperty('--name', t.longestName);
  const ports = portsOf(t);
  setChildren($('#routers'), t.shared.filter((h) => !h.node).map((h) => drawHub(h, ports)));
  setChildren($('#reflectors'), t.shared.filter((h) => h.node).map((h) => drawHub(h, ports)));
  setChildren($('#racks'), t.racks.map((r) => drawRack(r, ports)));
  for (const [name, r] of racks) if (!r.element.isConnected) racks.delete(name);
  for (const [id, e] of items) if (!e.isConnected) items.delete(id);
  drawWires();
}

// mark highlights the given nodes and dims the others. null clears the highlight. drops are marked as failing hops.
export function mark(nodes, drops = []) {
  marked = nodes && new Set(nodes);
  dropping = new Set(drops);
  draw();
}

// reveal scrolls to the first highlighted node.
export function reveal() {
  picture.querySelector('.among')?.scrollIntoView({ block: 'nearest' });
}

// select marks the node or hub whose details are open. '' clears the mark.
export function select(id) {
  elementOf(selected)?.removeAttribute('aria-selected');
  selected = id;
  wires.highlight(id);
  const e = elementOf(id);
  if (!e) return;
  e.setAttribute('aria-selected', 'true');
  go(e);
}

function go(e) {
  elementOf(active)?.classList.remove('active');
  active = e.dataset.item;
  e.classList.add('active');
  picture.setAttribute('aria-activedescendant', e.id);
  e.scrollIntoView({ block: 'nearest' });
}

// nearest returns the visually closest item of container in the direction (x, y).
export function nearest(container, from, x, y) {
  const a = from.getBoundingClientRect();
  let best = null;
  let least = Infinity;
  for (const e of container.querySelectorAll('[data-item]')) {
    const b = e.getBoundingClientRect();
    const along = x ? (x > 0 ? b.left - a.right : a.left - b.right) : y > 0 ? b.top - a.bottom : a.top - b.bottom;
    if (along < -1) continue;
    const aside = Math.abs(x ? b.top - a.top : (b.left + b.right - a.left - a.right) / 2);
    const distance = along + (x ? 3 : 1) * aside;
    if (distance < least) [best, least] = [e, distance];
  }
  return best;
}

export const directions = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

// listen calls choose with the node or hub that is clicked or activated by keyboard.
export function listen(choose) {
  const resized = new ResizeObserver(() => {
    arcs.replaceChildren(); // their nodes have moved
    requestAnimationFrame(drawWires);
  });
  for (const e of [picture, $('#racks'), $('#answer')]) resized.observe(e);
  picture.addEventListener('animationend', (event) => event.target.classList.remove('changed')); // otherwise redrawing the rack replays it
  picture.addEventListener('click', (event) => {
    const e = event.target.closest('[data-item]');
    if (e) choose(e.dataset.item);
  });
  picture.addEventListener('focus', () => {
    if (!picture.matches(':focus-visible')) return; // scrolling during a click would move its target
    const first = elementOf(active) || picture.querySelector('.node.s6, .node.s5, .node.s4, .node.s3, .node.s2') || picture.querySelector('.node');
    if (first) go(first);
  });
  picture.addEventListener('keydown', (event) => {
    const all = picture.querySelectorAll('[data-item]');
    const at = elementOf(active) || all[0];
    if (!at || event.ctrlKey || event.metaKey || event.altKey) return;
    let to = null;
    if (directions[event.key]) to = nearest(picture, at, ...directions[event.key]);
    else if (event.key === 'Home') to = all[0];
    else if (event.key === 'End') to = all[all.length - 1];
    else if (event.key === 'Enter' || event.key === ' ') choose(at.dataset.item);
    else return;
    event.preventDefault();
    if (to) go(to);
  });
}

const arcs = $('#arcs');
const maxArcs = 24; // paths, two for each flow

// arc briefly animates a denied flow between two nodes.
export function arc(from, to, staged) {
  const a = elementOf(from);
  const b = elementOf(to);
  if ((!a && !b) || arcs.childElementCount >= maxArcs || document.hidden || !picture.offsetWidth) return;
  const middle = (e) => {
    const r = e.getBoundingClientRect();
    return [r.left + window.scrollX + r.width / 2, r.top + window.scrollY + r.height / 2];
  };
  const [x2, y2] = middle(b || a);
  const [x1, y1] = a ? middle(a) : [x2 - 60, y2 - 60];
  const bend = Math.min(80, 24 + Math.hypot(x2 - x1, y2 - y1) / 5);
  const sameRack = Math.abs(x1 - x2) < 20; // bend sideways instead of upwards
  const over = [(x1 + x2) / 2 - (sameRack ? bend : 0), (y1 + y2) / 2 - (sameRack ? 0 : bend)];
  for (const [d, name] of [[a === b ? `M${x1} ${y1}c-50 -30 -50 30 0 0` : `M${x1} ${y1}Q${over} ${x2} ${y2}`, ''], [`M${x2 - 4} ${y2 - 4}l8 8m0 -8l-8 8`, 'end']]) {
    const path = svg('path', { d, class: `${name}${staged ? ' staged' : ''}` });
    path.addEventListener('animationend', () => path.remove());
    arcs.append(path);
  }
}
