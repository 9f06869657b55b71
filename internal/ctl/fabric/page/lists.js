// Renders the lists: faults, session flaps, denied flows, Service addresses, events, details and the node table.
import { $, ago, el, glyph, names, plural } from './dom.js';
import { countUp, sessionState, state } from './topology.js';

const shownTroubles = 4;
let allTroubles = false;

function heading(id, text, n) {
  $(id).replaceChildren(text, n ? el('span.count', {}, n.toLocaleString('en')) : '');
}

// keepFocus replaces a list's items and preserves the keyboard focus.
function keepFocus(list, children) {
  const at = [...list.querySelectorAll('button')].findIndex((b) => b === document.activeElement);
  const key = at >= 0 && document.activeElement.dataset.key;
  list.replaceChildren(...children);
  if (at >= 0) ([...list.querySelectorAll('button')].find((b) => b.dataset.key === key) || list.querySelector('button'))?.focus();
}

export function troubles(all, pressed, choose, waiting) {
  const healthy = waiting ? 'Querying the nodes …' : '✓ No problems';
  const count = all.filter((t) => t.severity > 1).length;
  heading('#troubles-title', count ? 'Problems' : healthy, count);
  $('#troubles').classList.toggle('healthy', !count && !waiting);
  const shown = allTroubles ? all : all.slice(0, shownTroubles);
  const items = shown.map((t) => {
    const b = el('button', { type: 'button', 'aria-pressed': String(t.text === pressed), 'data-key': t.text, title: t.nodes.slice(0, 40).join(', ') },
      el('i.glyph', { 'aria-hidden': 'true' }, glyph(t.severity)), el('div', {}, el('b', {}, t.text), t.reasons ? el('span.reason', {}, t.reasons.join('; ')) : ''),
      el('span.where', {}, names(t.nodes.filter(Boolean))));
    b.addEventListener('click', () => choose(t));
    return el(`li.s${t.severity}`, {}, b);
  });
  if (all.length > shown.length) {
    const b = el('button.more', { type: 'button' }, `${all.length - shown.length} more`);
    b.addEventListener('click', () => {
      allTroubles = true;
      troubles(all, pressed, choose, waiting);
    });
    items.push(el('li', {}, b));
  }
  keepFocus($('#troubles ul'), items);
}

const shownFlaps = 5;
const clock = (time) => new Date(time).toLocaleTimeString('en-GB');

// flaps draws a timeline for each session that dropped. All timelines have the same scale and end now.
export function flaps(all) {
  heading('#flaps-title', 'Session flaps', all.length);
  if (!all.length) {
    $('#flaps ul').replaceChildren(el('li.event.empty', {}, 'No drops recorded'));
    return;
  }
  const shown = all.slice(0, shownFlaps);
  const now = Date.now();
  const oldest = Math.min(...shown.map((f) => new Date(f.outages[0].down)));
  const minutes = [1, 5, 15].find((m) => now - oldest < m * 60000) || 30;
  const position = (time) => Math.max(0, Math.min(100, 100 - (now - new Date(time)) / (minutes * 600)));
  const items = shown.map((f) => {
    const last = f.outages.at(-1);
    const bars = f.outages.map((o) => {
      const bar = el('i', { title: `${clock(o.down)} to ${o.up ? clock(o.up) : 'now'} ${o.why || ''}` });
      bar.style.right = `${100 - position(o.up || now)}%`;
      bar.style.width = `${position(o.up || now) - position(o.down)}%`;
      return bar;
    });
    return el('li.event', {}, el('div.top', {}, el('span', { title: f.address }, `${names(f.nodes)} ↔ ${f.name || f.address}`), el('span', {}, plural(f.outages.length, 'drop'))),
      el('div.timeline', { 'aria-hidden': 'true' }, ...bars), el('div.top.why', { 'aria-hidden': 'true' }, el('span', {}, `${minutes} min ago`), el('span', {}, 'now')),
      el('div.why', {}, last.up ? `Up since ${clock(last.up)}` : el('span.bad', {}, `Down since ${clock(last.down)}`), last.why ? `${last.up ? '. Last drop' : ''}: ${last.why}` : ''));
  });
  if (all.length > shown.length) items.push(el('li.event.quiet', {}, `and ${all.length - shown.length} more`));
  $('#flaps ul').replaceChildren(...items);
}

const shownFlows = 40;

export function flows(all, explain) {
  heading('#flows-title', 'Denied by policy', all.length);
  if (!all.length) {
    $('#flows ul').replaceChildren(el('li.event.empty', {}, 'Nothing in the last ten minutes'));
    return;
  }
  keepFocus($('#flows ul'), all.slice(0, shownFlows).map((f) => {
    const b = el('button', { type: 'button', 'data-key': f.id, title: 'Explain' },
      el('div.top', {}, el('span', {}, `${f.from} → ${f.to} `, el('span.quiet', {}, f.port)), el('time', { datetime: f.last }, ago(f.last))),
      el('div.why', {}, f.staged ? el('span.warn', {}, 'would be denied: ') : '', f.why));
    b.addEventListener('click', () => explain(f.ask));
    return el('li', {}, b);
  }));
}

const shownServices = 60;

export function services(all, total, pressed, choose) {
  heading('#services-title', 'Service addresses', all.length);
  if (!all.length) {
    $('#services ul').replaceChildren(el('li.event.empty', {}, 'None advertised'));
    return;
  }
  const items = all.slice(0, shownServices).map((s) => {
    const b = el('button', { type: 'button', 'aria-pressed': String(s.prefix === pressed), 'data-key': s.prefix },
      el('div.top', {}, el('span', {}, s.names || 'range'), el('span', {}, s.nodes.length === total ? `all ${total} nodes` : plural(s.nodes.length, 'node'))),
      el('div.why.mono', {}, s.prefix));
    b.addEventListener('click', () => choose(s));
    return el('li', {}, b);
  });
  if (all.length > shownServices) items.push(el('li.event.quiet', {}, `and ${all.length - shownServices} more: press / to search`));
  keepFocus($('#services ul'), items);
}

const shownEvents = 30;

export function log(all) {
  const list = $('#log ul');
  if (!all.length) {
    list.replaceChildren(el('li.event.empty', {}, 'Nothing since the page was opened'));
    return;
  }
  list.replaceChildren(...all.slice(0, shownEvents).map((e) => el('li.event', {},
    el('div.top', {}, el('span', {}, names(e.nodes)), el('time', {}, clock(e.at))), el('div.why', {}, e.text))));
}

// times refreshes the relative timestamps.
export function times() {
  for (const t of document.querySelectorAll('time[datetime]')) {
    const text = ago(t.dateTime);
    if (t.textContent !== text) t.textContent = text;
  }
}

const shownSessions = 20;
const sessionWord = (s) => el({ down: 'span.bad', degraded: 'span.warn', lossy: 'span.warn' }[s] || 'span.quiet', {}, s);

function details(title, faults, rows, close) {
  const focused = $('#node').contains(document.activeElement);
  const b = el('button.close', { type: 'button', 'aria-label': 'Close' }, '✕');
  b.addEventListener('click', close);
  $('#node').hidden = false;
  $('#node').replaceChildren(el('div.top', {}, el('h2', { id: 'node-title' }, title), b),
    faults.length ? el('ul.wrong', {}, ...faults.map((t) => el('li.event.bad', {}, t))) : '',
    el('dl', {}, ...rows.flatMap(([k, v]) => [el('dt', {}, k), el('dd', {}, v)])));
  if (focused) b.focus();
}

// hub shows the details of a router or of the mesh, with the faulty sessions first.
export function hub(h, close) {
  if (h.kind === 'beyond') {
    details(h.name, h.losses, [], close);
    return;
  }
  const rows = h.address ? [['Address', el('span.mono', {}, h.address)], ['AS', h.asn]] : [];
  rows.push([h.kind === 'mesh' ? 'Nodes' : 'Sessions', `${countUp(h.sessions)} of ${h.sessions.length} up`]);
  for (const s of [...h.sessions].sort((a, b) => (a.state === 'up') - (b.state === 'up')).slice(0, shownSessions)) {
    rows.push(['Node', el('span', {}, `${s.node.name} `, s.address ? `to ${s.address} ` : '', sessionWord(s.state), s.note ? `: ${s.note}` : '',
      s.uplink && el('div.quiet', {}, s.uplink))]);
  }
  if (h.sessions.length > shownSessions) rows.push(['', `and ${h.sessions.length - shownSessions} more`]);
  details(h.name, h.losses || [], rows, close);
}

// node shows the details of n, or hides them if n is undefined.
export function node(n, close) {
  $('#node').hidden = !n;
  if (!n) return;
  const rows = [['Rack', n.rack], ['Agent', n.silent ? 'does not answer' : n.version], ['Pods', n.pods]];
  for (const f of n.fields || []) rows.push([f.name, f.value]); // from the table status.Fields
  for (const u of n.uplinks || []) rows.push(['Uplink', u.summary]);
  if (n.address) rows.push(['Address', el('span.mono', {}, n.address)]);
  if (n.reflector) rows.push(['Reflector', `cluster ID ${n.reflector}`]);
  if (n.drained) rows.push(['State', 'drained']);
  if (n.blocks) rows.push(['Blocks', el('span.mono', {}, n.blocks.join(', '))]);
  const peers = [...(n.peers || [])].sort((a, b) => (sessionState(n, a) === 'up') - (sessionState(n, b) === 'up'));
  for (const p of peers.slice(0, shownSessions)) {
    rows.push(['Session', el('span', {}, `${p.peerNode || p.pod || p.name} `, el('span.mono', {}, p.address), ' ',
      sessionWord(sessionState(n, p)), p.since && !n.silent ? ` for ${ago(p.since).replace(' ago', '')}` : '', p.note ? `: ${p.note}` : '')]);
  }
  if (peers.length > shownSessions) rows.push(['', `and ${peers.length - shownSessions} more`]);
  if (n.mesh) rows.push(['Mesh', `${plural(n.mesh, 'session')} with other nodes up`]);
  details(n.name, [...(n.silent ? [n.silent] : []), ...n.losses, ...(n.troubles || [])], rows, close);
}

export function table(nodes) {
  const peers = (n) => (n.peers || []).filter((p) => !p.node);
  const rows = [...nodes.values()].sort((a, b) => b.level - a.level || a.name.localeCompare(b.name, 'en', { numeric: true }));
  $('#all div').replaceChildren(el('div.scroll', {}, el('table', {},
    el('thead', {}, el('tr', {}, ...['Node', 'Rack', 'State', 'Sessions up', 'Pods', 'Blocks', 'Problems'].map((h) => el('th', { scope: 'col' }, h)))),
    el('tbody', {}, ...rows.map((n) => el('tr', {}, el('th', { scope: 'row' }, n.name), ...[
      n.rack, state(n), `${peers(n).filter((p) => p.state === 'Established').length} of ${peers(n).length}`, String(n.pods), (n.blocks || []).join(', '), n.silent || [...new Set([n.reason, ...(n.troubles || [])])].filter(Boolean).join('; '),
    ].map((text) => el('td', {}, text))))))));
}
