// DOM helpers. Text is always inserted as text, never as HTML.

export const $ = (selector) => document.querySelector(selector);

// el creates an element: el('a.b', {title: 'c'}, child, 'text').
export function el(tag, attributes, ...children) {
  const [name, ...classes] = tag.split('.');
  const e = document.createElement(name);
  if (classes.length) e.className = classes.join(' ');
  for (const [key, value] of Object.entries(attributes || {})) {
    if (value !== undefined && value !== null && value !== false) e.setAttribute(key, value === true ? '' : value);
  }
  e.append(...children.filter((c) => c !== undefined && c !== null && c !== ''));
  return e;
}

// button creates a button with the given classes, such as '.a.b'.
export function button(classes, attributes, onClick, ...children) {
  const b = el(`button${classes}`, { type: 'button', ...attributes }, ...children);
  b.addEventListener('click', onClick);
  return b;
}

// svg creates an SVG element.
export function svg(name, attributes, ...children) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) e.setAttribute(key, value);
  e.append(...children);
  return e;
}

// glyph returns the symbol of a severity, so that colour is not the only signal.
export const glyph = (severity) => ['✓', '–', '!', '!', '✕', '✕', '?'][severity];

export const plural = (n, one, many) => `${n.toLocaleString('en')} ${n === 1 ? one : many || one + 's'}`;

// names lists the first nodes and counts the rest.
export function names(nodes, max = 3) {
  if (nodes.length <= max) return nodes.join(', ');
  return `${nodes.slice(0, max - 1).join(', ')} and ${nodes.length - max + 1} more`;
}

export function ago(time) {
  const s = Math.max(0, Math.round((Date.now() - new Date(time)) / 1000));
  if (s < 60) return `${s} s ago`;
  if (s < 3600) return `${Math.floor(s / 60)} min ago`;
  return s < 86400 ? `${Math.floor(s / 3600)} h ago` : `${Math.floor(s / 86400)} d ago`;
}
