// Derives the topology from the nodes' sessions. This file does not use the DOM.
//
// A hub is a peer of many nodes: a router, a route reflector or the whole mesh. A hub whose sessions all come from one
// rack belongs to that rack. The other hubs are shared, and are drawn above the racks.

export const byName = new Intl.Collator('en', { numeric: true }).compare;

const maxDirect = 8; // up to this many nodes fit in one row, with a line for every session
const maxCards = 14;
const maxCardsInRack = 6;
const maxNamed = 120; // above this number, tiles have no names
const maxRoomyRacks = 3; // up to this many racks have large tiles and routers with details
const maxRackHubs = 4;
const maxSharedRouters = 6;

const rank = { up: 0, unknown: 1, degraded: 2, lossy: 3, down: 4 };
export const worst = (sessions) => sessions.reduce((w, s) => (rank[s.state] > rank[w] ? s.state : w), 'up');
export const countUp = (sessions) => sessions.filter((s) => ['up', 'degraded', 'lossy'].includes(s.state)).length;

// sessionState returns the state of node n's session p. The sessions of an agent that does not respond are unknown.
export function sessionState(n, p) {
  if (n.silent) return 'unknown';
  if (p.state !== 'Established') return 'down';
  return p.note || p.flapping ? 'degraded' : 'up';
}

// state returns a short label for a node's state.
export function state(n) {
  if (n.silent) return 'no answer';
  if (n.waiting) return 'pending';
  const words = n.level >= 5 ? ['not ready'] : n.level === 4 ? ['session down'] : n.level > 1 ? [n.lossy ? 'packet loss' : 'warnings'] : [];
  if (n.drained) words.push('drained');
  return words.join(', ') || 'healthy';
}

// assess sets each node's level and reason from the faults that list it. Unlike the severity, the level does not rise
// when a peer is the cause, so that one failed node does not mark the whole mesh.
function assess(nodes, troubles) {
  for (const n of nodes.values()) Object.assign(n, { level: 0, reason: '', lossy: false, losses: [] });
  for (const t of troubles) {
    if (t.loss) {
      assessLoss(nodes, t);
      continue;
    }
    for (const n of t.nodes.map((name) => nodes.get(name))) {
      if (!n || t.severity <= n.level) continue;
      if (t.severity === 2 && !(n.severity >= 2)) continue; // an object that is not applied is not the node's fault
      n.level = t.severity;
      n.reason = n.silent || t.reasons?.[0] || t.text;
    }
  }
  for (const n of nodes.values()) {
    const own = n.level === 4 && n.peers?.find((p) => p.state !== 'Established');
    if (own) n.reason = own.note || `BGP state ${own.state}`; // a fault can combine the reasons of several nodes
  }
}

// assessLoss marks the nodes that can cause a packet loss. The nodes that only observe it stay healthy.
function assessLoss(nodes, t) {
  for (const name of new Set(t.loss.nodes)) {
    const n = nodes.get(name);
    if (!n) continue;
    n.losses.push(...t.reasons);
    if (n.level <= t.severity) Object.assign(n, { level: t.severity, reason: t.reasons[0], lossy: true });
  }
}

// markLosses marks the lossy sessions and routers. It returns a hub for each cause beyond the nodes' routers.
function markLosses(routers, troubles) {
  const beyond = [];
  for (const { loss, text, reasons } of troubles.filter((t) => t.loss)) {
    const having = (keys = []) => routers.filter((r) => r.sessions.some((s) => keys.includes(s.key)));
    for (const s of routers.flatMap((r) => r.sessions)) {
      if (loss.wires?.includes(s.key) && rank[s.state] < rank.lossy) Object.assign(s, { state: 'lossy', rate: loss.rate });
    }
    for (const r of having(loss.routers)) Object.assign(r, { rate: loss.rate, losses: reasons });
    if (!loss.beyond) continue;
    const name = loss.beyond === 'router' ? 'Router between racks' : 'Path between racks';
    beyond.push({ id: text, kind: 'beyond', name, address: loss.hops?.[0], rate: loss.rate, losses: reasons, sessions: [], next: having(loss.paths) });
  }
  return beyond;
}

function get(map, key, create) {
  if (!map.has(key)) map.set(key, create());
  return map.get(key);
}

// collect returns the routers, and the sessions between nodes. A session that both nodes report is returned once.
function collect(nodes) {
  const routers = new Map();
  const links = new Map();
  for (const n of nodes) {
    for (const p of n.peers || []) {
      const session = { node: n, state: sessionState(n, p), note: p.note, key: `${n.name} ${p.address}` };
      session.uplink = n.uplinks?.find((u) => u.sessions?.includes(p.address))?.summary;
      if (p.peerNode) {
        const link = get(links, `${[n.name, p.peerNode].sort()} ${p.address.includes(':')}`, () => ({ ...session, other: p.peerNode, mesh: p.node, reports: 0 }));
        link.reports++;
        if (link.state === 'unknown' || (session.state !== 'unknown' && rank[session.state] > rank[link.state])) Object.assign(link, { state: session.state, note: p.note });
      } else if (!p.pod) {
        const scope = p.address.startsWith('fe80:') ? n.rack : ''; // link-local addresses repeat across racks
        const id = `router ${p.address} ${p.asn} ${scope}`;
        get(routers, id, () => ({ id, kind: 'router', name: p.name || p.address, address: p.address, asn: p.asn, sessions: [] })).sessions.push(session);
      }
    }
  }
  return [[...routers.values()].sort((a, b) => byName(a.address, b.address)), [...links.values()]];
}

// limit keeps the routers that have faults, and combines the surplus routers into one hub.
function limit(hubs, max, id) {
  const routers = hubs.filter((h) => h.kind === 'router');
  if (routers.length <= max) return hubs;
  const urgency = (h) => Math.max(rank[worst(h.sessions)], h.rate ? rank.lossy : 0);
  const rest = routers.sort((a, b) => urgency(b) - urgency(a)).slice(max - 1);
  const sessions = rest.flatMap((h) => h.sessions.map((s) => ({ ...s, address: h.address })));
  return [...hubs.filter((h) => !rest.includes(h)), { id: `routers ${id}`, kind: 'router', name: `${rest.length} more`, sessions }];
}

// meshPairs returns the healthy mesh sessions of a small cluster. The agents report only their number.
function meshPairs(nodes, links) {
  const listed = (a, b) => links.some((l) => l.mesh && ((l.node === a && l.other === b.name) || (l.node === b && l.other === a.name)));
  const members = nodes.filter((n) => n.mesh);
  return members.flatMap((a, i) => members.slice(i + 1).filter((b) => !listed(a, b))
    .map((b) => ({ node: a, other: b.name, state: a.silent && b.silent ? 'unknown' : 'up' })));
}

// build returns the topology of the nodes, a Map by name. troubles is sorted by descending severity.
export function build(nodes, troubles) {
  assess(nodes, troubles);
  const all = [...nodes.values()].sort((a, b) => byName(a.name, b.name));
  const [routers, between] = collect(all);
  const reflectors = new Map(all.filter((n) => n.reflector).map((n) => [n.name, { id: n.name, kind: 'reflector', name: n.name, node: n, sessions: [] }]));
  let links = []; // sessions between two reflectors, or between two other nodes
  for (const l of between) {
    const [near, far] = [reflectors.get(l.node.name), reflectors.get(l.other)];
    if (!nodes.has(l.other)) continue;
    if (Boolean(near) === Boolean(far)) links.push(l);
    else (near || far).sessions.push({ ...l, node: near ? nodes.get(l.other) : l.node });
  }
  // An agent that does not respond still counts the mesh sessions that its peers have lost since.
  const stale = (n) => (n.silent ? between.filter((l) => l.mesh && l.reports === 1 && l.other === n.name).length : 0);
  const meshUp = Math.round(all.reduce((sum, n) => sum + (n.mesh ? Math.max(0, n.mesh - stale(n)) : 0), 0) / 2);
  const listed = [...routers.flatMap((r) => r.sessions), ...between];
  const hubs = [...routers, ...reflectors.values(), ...markLosses(routers, troubles)];

  const direct = all.length <= maxDirect;
  if (direct) {
    links.push(...meshPairs(all, between));
  } else {
    const plain = links.filter((l) => !l.node.reflector);
    links = links.filter((l) => l.node.reflector);
    const ends = (some) => new Set(some.flatMap((l) => [l.node.name, l.other]));
    const [linked, down] = [ends(plain), ends(plain.filter((l) => l.state === 'down'))];
    const sessions = all.filter((n) => n.mesh || linked.has(n.name)).map((n) => {
      const failed = down.has(n.name) && n.level >= 4;
      return { node: n, state: n.silent ? 'unknown' : failed ? 'down' : 'up', note: failed ? n.reason : '' };
    });
    if (sessions.length) hubs.push({ id: 'node mesh', kind: 'mesh', name: 'Mesh', sessions });
  }

  const racks = new Map();
  const rack = (name) => get(racks, name, () => ({ name, nodes: [], hubs: [], uplinks: [] }));
  for (const n of all) if (!n.reflector) rack(n.rack).nodes.push(n);
  let shared = [];
  for (const h of hubs) {
    const names = new Set([...h.sessions.map((s) => s.node.rack), ...(h.node ? [h.node.rack] : [])]);
    const local = names.size === 1 && h.sessions.length && !h.sessions.some((s) => s.node.reflector);
    (local ? rack([...names][0]).hubs : shared).push(h);
  }
  shared = limit(shared, maxSharedRouters, '');
  for (const r of racks.values()) {
    r.hubs = limit(r.hubs, maxRackHubs, r.name);
    if (direct) continue;
    for (const hub of shared) {
      const sessions = hub.sessions.filter((s) => s.node.rack === r.name && !s.node.reflector);
      if (sessions.length) r.uplinks.push({ hub, sessions });
    }
  }
  const cards = direct || (all.length <= maxCards && [...racks.values()].every((r) => r.nodes.length <= maxCardsInRack));
  return {
    direct, cards, links, shared,
    named: all.length <= maxNamed,
    roomy: racks.size <= maxRoomyRacks,
    longestName: Math.max(0, ...all.map((n) => n.name.length)),
    racks: [...racks.values()].sort((a, b) => byName(a.name, b.name)),
    hubs: new Map([...shared, ...[...racks.values()].flatMap((r) => r.hubs)].map((h) => [h.id, h])),
    up: countUp(listed) + meshUp,
    sessions: listed.length + meshUp,
  };
}
