// Lays out a directed graph from left to right (Sugiyama's method). Boxes are in the even columns. An edge has a cell
// in each column that it crosses, and one of them holds its label. So no line or label covers a box.

const columnGap = 26;
const rowGap = 10;
const arrowGap = 9; // a box with many edges is taller
const sweeps = 12;

const mean = (values) => values.reduce((a, b) => a + b) / values.length;

// components splits edges into connected graphs, the largest first.
export function components(edges) {
  let parts = [];
  for (const e of edges) {
    const touched = parts.filter((part) => part.some((o) => [o.from, o.to].some((box) => box === e.from || box === e.to)));
    parts = [...parts.filter((part) => !touched.includes(part)), [...touched.flat(), e]];
  }
  return parts.sort((a, b) => b.length - a.length);
}

// rank sets the column of each box's cell. An edge that would close a cycle points left.
function rank(cells, edges) {
  const next = new Map([...cells.values()].map((c) => [c, new Set()]));
  const reaches = (a, b, seen = new Set()) => a === b || (!seen.has(a) && [...next.get(a)].some((c) => reaches(c, b, seen.add(a))));
  const push = (c, column) => {
    c.column = Math.max(c.column, column);
    for (const n of next.get(c)) if (n.column <= c.column) push(n, c.column + 2);
  };
  const late = (e) => e.denied + (e.to.item.type === 'network');
  for (const e of [...edges].sort((a, b) => late(a) - late(b))) {
    const [a, b] = [cells.get(e.from), cells.get(e.to)];
    if (reaches(b, a)) continue;
    next.get(a).add(b);
    push(a, 0);
  }
  for (const c of [...cells.values()].sort((a, b) => b.column - a.column)) { // shortens the edges of sources
    if (next.get(c).size > [...next.values()].filter((set) => set.has(c)).length) c.column = Math.min(...[...next.get(c)].map((n) => n.column)) - 2;
  }
}

// place moves a column's cells as near to their neighbours as possible without an overlap (pool adjacent violators).
function place(column, neighbours, keepOrder) {
  for (const c of column) c.wanted = neighbours(c).length ? mean(neighbours(c).map((n) => n.y)) : c.y;
  const top = (run) => mean(run.map((c) => c.wanted - c.offset));
  const runs = [];
  let offset = 0;
  if (!keepOrder) column.sort((a, b) => a.wanted - b.wanted);
  for (const c of column) {
    c.offset = offset + c.height / 2;
    offset += c.height + rowGap;
    runs.push([c]);
    while (runs.length > 1 && top(runs.at(-2)) > top(runs.at(-1))) runs.at(-2).push(...runs.pop());
  }
  for (const run of runs) for (const c of run) c.y = top(run) + c.offset;
}

// line returns the SVG path through cells. The edges of a box are spread over its side; a loop is there twice.
function line(chain) {
  const level = (c, other, last) => {
    const side = (other.x > c.x ? c.right : c.left).sort((a, b) => a.y - b.y);
    return c.y + (((last ? side.lastIndexOf(other) : side.indexOf(other)) + 1) / (side.length + 1) - 0.5) * c.height;
  };
  return chain.slice(1).map((b, i) => {
    const a = chain[i];
    const sign = Math.sign(b.x - a.x);
    const [x1, y1, x2, y2] = [a.x + sign * a.span / 2, level(a, b, i > 0), b.x - sign * (b.span / 2 + (b.box ? 7 : 0)), level(b, a, i > 0)];
    return `${i ? 'L' : 'M'}${x1} ${y1}C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`;
  }).join('');
}

// layout returns the cells of one component with their centres, and the path of each edge. sizeOf returns the width and
// height of a box, or of an edge's label. The cells spread out to room, which is also a size.
export function layout(edges, sizeOf, room) {
  const cell = (own) => ({ column: 0, y: 0, width: 0, height: 2, left: [], right: [], ...own });
  const boxes = new Map(edges.flatMap((e) => [e.from, e.to]).map((box) => [box, cell({ box, ...sizeOf(box) })]));
  rank(boxes, edges);
  const chains = edges.map((edge) => {
    const [from, to] = [boxes.get(edge.from), boxes.get(edge.to)];
    const step = Math.sign(to.column - from.column) || 1;
    const between = Array.from({ length: Math.max(1, Math.abs(to.column - from.column) - 1) }, (_, i) => cell({ column: from.column + step * (i + 1) }));
    Object.assign(between.at(-1), { edge }, sizeOf(edge));
    const chain = [from, ...between, to];
    chain.slice(1).forEach((c, i) => {
      const [a, b] = c.column > chain[i].column ? [chain[i], c] : [c, chain[i]];
      a.right.push(b);
      b.left.push(a);
    });
    return chain;
  });
  const cells = [...new Set(chains.flat())];
  for (const c of boxes.values()) c.height = Math.max(c.height, arrowGap * (1 + Math.max(c.left.length, c.right.length)));
  const columns = [...new Set(cells.map((c) => c.column))].sort((a, b) => a - b).map((n) => cells.filter((c) => c.column === n));
  for (let i = 0; i < sweeps; i++) {
    for (const column of columns) place(column, (c) => c.left);
    for (const column of [...columns].reverse()) place(column, (c) => c.right);
  }
  for (let i = 0; i < sweeps; i++) for (const column of columns) place(column, (c) => [...c.left, ...c.right]);
  const quieter = (c) => (c.left[0].right.length < c.right[0]?.left.length || !c.right.length ? c.left : c.right);
  for (const column of columns) if (column[0].column % 2) place(column, quieter, true); // a label is level with the end that has fewer edges
  const extent = Math.max(...cells.map((c) => c.y + c.height / 2)) - Math.min(...cells.map((c) => c.y - c.height / 2));
  for (const c of cells) c.y *= Math.max(1, Math.min(2, room.height / extent));
  const top = Math.min(...cells.map((c) => c.y - c.height / 2));
  const spans = columns.map((column) => Math.max(...column.map((c) => c.width)));
  const gap = Math.max(columnGap, Math.min(4 * columnGap, (room.width - spans.reduce((a, b) => a + b)) / (columns.length - 1)));
  let x = 0;
  columns.forEach((column, i) => {
    for (const c of column) Object.assign(c, { x: x + spans[i] / 2, y: c.y - top, span: spans[i] });
    x += spans[i] + gap;
  });
  return { cells: columns.flat().filter((c) => c.box || c.edge), paths: chains.map(line), width: x - gap, height: Math.max(...cells.map((c) => c.y + c.height / 2)) };
}
