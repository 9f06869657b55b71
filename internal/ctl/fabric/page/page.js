// Entry point: applies the server's updates and redraws the parts that changed.
import { $, plural } from './dom.js';
import * as lists from './lists.js';
import * as map from './map/map.js';
import * as picture from './picture.js';
import * as search from './search.js';
import { build } from './topology.js';

history.replaceState(null, '', `/${location.hash}`); // the token is in a cookie

const nodes = new Map();
const flows = new Map();
let troubles = [];
let services = [];
let flaps = [];
let topology = build(nodes, troubles);
let log = [];
let waited = true; // some node has not reported yet
let shown = ''; // the node or hub whose details are open
let marked = ''; // the fault or Service prefix whose nodes are highlighted

const kept = 10 * 60 * 1000; // milliseconds to show a denied flow; equals the agents' retention

function choose(name) {
  shown = name === shown ? '' : name;
  picture.select(shown);
  drawDetails();
}

function drawDetails() {
  const close = () => {
    choose(shown);
    $('#picture').focus();
  };
  if (!nodes.has(shown) && topology.hubs.has(shown)) lists.hub(topology.hubs.get(shown), close);
  else lists.node(nodes.get(shown), close);
}

function markNodes(key, names) {
  marked = key === marked ? '' : key;
  picture.mark(marked && names.some(Boolean) ? names : null);
  picture.reveal();
  drawLists();
}

function drawLists() {
  lists.troubles(troubles, marked, (t) => markNodes(t.text, t.nodes), waited);
  lists.services(services, nodes.size, marked, (s) => markNodes(s.prefix, s.nodes));
}

function drawFlows() {
  for (const [id, f] of flows) if (Date.now() - new Date(f.last) > kept) flows.delete(id);
  lists.flows([...flows.values()].sort((a, b) => (a.last < b.last ? 1 : -1)), search.explain);
}

function summary() {
  const all = [...nodes.values()];
  const waiting = all.filter((n) => n.waiting).length;
  const parts = [
    plural(nodes.size, 'node'), plural(new Set(all.map((n) => n.rack)).size, 'rack'),
    `${topology.up.toLocaleString('en')} of ${plural(topology.sessions, 'session')} up`, plural(all.reduce((sum, n) => sum + n.pods, 0), 'pod'),
  ];
  if (waiting) parts.push(`${waiting} pending`);
  $('#summary').textContent = parts.join(' · ');
  const wrong = troubles.filter((t) => t.severity > 1).length;
  document.title = wrong ? `(${wrong}) Fabric` : 'Fabric';
}

// announce passes new faults to screen readers.
function announce(old) {
  const known = new Set(old.map((t) => t.text));
  const fresh = troubles.filter((t) => t.severity > 1 && !known.has(t.text));
  if (fresh.length) $('#live').textContent = fresh.slice(0, 3).map((t) => `${t.text}: ${plural(t.nodes.length, 'node')}`).join('. ');
}

function take(u) {
  if (u.all) {
    nodes.clear();
    flows.clear();
  }
  for (const n of u.nodes || []) nodes.set(n.name, n);
  for (const name of u.gone || []) nodes.delete(name);
  const old = troubles;
  if (u.troubles) troubles = u.troubles;
  if (u.services) services = u.services;
  if (u.flaps) {
    flaps = u.flaps;
    lists.flaps(flaps);
  }
  if (marked && !troubles.some((t) => t.text === marked) && !services.some((s) => s.prefix === marked)) markNodes(marked, []);
  const before = waited;
  waited = !nodes.size || [...nodes.values()].some((n) => n.waiting);
  if (u.troubles || u.services || u.all || waited !== before) drawLists();
  if (u.troubles && !u.all) announce(old);
  for (const f of u.flows || []) {
    flows.set(f.id, f);
    if (!u.all) picture.arc(f.fromNode, f.toNode, f.staged);
  }
  if (u.flows || u.all) drawFlows();
  if (u.log) {
    const known = new Set(log.map((e) => e.at + e.text)); // a reconnect repeats the past events
    log = [...u.log.filter((e) => !known.has(e.at + e.text)).reverse(), ...log].slice(0, 200);
    lists.log(log);
  }
}

// redraw runs once for each batch of updates.
function redraw() {
  topology = build(nodes, troubles);
  picture.draw(topology);
  if (shown) drawDetails();
  if ($('#all').open) lists.table(nodes);
  summary();
}

const waiting = [];
function connect() {
  const events = new EventSource('events');
  events.onmessage = (event) => {
    if (waiting.push(JSON.parse(event.data)) > 1) return;
    const drawn = () => {
      waiting.splice(0).forEach(take);
      redraw();
    };
    document.hidden ? drawn() : requestAnimationFrame(drawn); // hidden pages get no frames
  };
  events.onopen = () => { $('#offline').hidden = true; };
  events.onerror = () => {
    $('#offline').hidden = false;
    $('#offline').textContent = 'The connection to causewayctl fabric was lost, so this data is stale. If it has exited, restart it and open the URL that it prints.';
  };
}

const dark = matchMedia('(prefers-color-scheme: dark)');
function theme() {
  document.documentElement.dataset.theme = localStorage.getItem('theme') || (dark.matches ? 'dark' : 'light');
}
dark.addEventListener('change', theme);
$('#theme').addEventListener('click', () => {
  const next = document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark';
  if ((next === 'dark') === dark.matches) localStorage.removeItem('theme');
  else localStorage.setItem('theme', next);
  theme();
});

document.addEventListener('keydown', (event) => {
  const input = document.activeElement;
  const typing = input.type === 'search' && input.selectionEnd - input.selectionStart < input.value.length;
  if (event.key === '/' && !typing) {
    event.preventDefault();
    $(map.visible() ? '#map-search' : '#question').select();
  } else if (event.key === 'Escape' && !search.close()) {
    if (map.visible()) {
      if (input.type !== 'search' || !input.value) map.back(); // otherwise the browser clears the field
    } else if (shown) choose(shown);
    else if (marked) markNodes(marked, []);
  }
});
$('#all').addEventListener('toggle', () => { if ($('#all').open) lists.table(nodes); });
search.listen((found) => {
  const on = [...new Set(found.filter((f) => f.name === found[0].name).map((f) => f.node))];
  if (map.visible()) location.hash = '';
  if (shown !== on[0]) choose(on[0]);
  $('#live').textContent = `${found[0].what} ${found[0].name}: ${on.join(', ')}`;
});
picture.listen(choose);
map.listen();
setInterval(lists.times, 5000);
setInterval(() => lists.flaps(flaps), 5000);
setInterval(drawFlows, 60000);
theme();
lists.log(log);
lists.flaps(flaps);
drawFlows();
connect();
