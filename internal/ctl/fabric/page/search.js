// The search box: explains a connection, or finds a node, pod or address.
import { $, el } from './dom.js';
import * as path from './path.js';
import * as picture from './picture.js';

const input = $('#question');
const box = $('#answer');
let lastRequest = 0;
let opener = null; // gets the focus when the answer is closed

export const fetched = async (route, q) => {
  const answer = await fetch(`${route}?q=${encodeURIComponent(q)}`);
  if (!answer.ok) throw new Error((await answer.text()).trim());
  return answer.json();
};

function show(title, ...content) {
  const b = el('button.close', { type: 'button', 'aria-label': 'Close' }, '✕');
  b.addEventListener('click', close);
  box.replaceChildren(el('div.top', {}, el('h2', { id: 'answer-title', tabindex: '-1' }, ...title), b), ...content);
  box.hidden = false;
  picture.mark(null);
}

export function close() {
  if (box.hidden) return false;
  if (box.contains(document.activeElement)) opener?.offsetParent ? opener.focus() : input.select();
  box.hidden = true;
  lastRequest++; // discards a pending answer
  picture.mark(null);
  return true;
}

// explain traces the connection q, which is "A B:PORT", and shows the result. origin is the button that started it.
export async function explain(q, origin) {
  opener = origin;
  const request = ++lastRequest;
  input.value = q;
  show([`${q}: querying the nodes …`]);
  if (origin) $('#answer-title').focus();
  let answers;
  try {
    answers = await fetched('explain', q);
  } catch (err) {
    if (request !== lastRequest) return;
    show([q], el('p.bad', {}, err.message));
    if (origin) $('#answer-title').focus();
    return;
  }
  if (request !== lastRequest) return;
  const [from, to] = q.split(' ');
  show([q], ...answers.flatMap((a) => path.draw(a, from, to)));
  const hops = answers.flatMap((a) => a.trips || []).flatMap((t) => path.hopsOf(t.steps));
  picture.mark(hops.map((h) => h.node), hops.filter((h) => h.verdict === 'stops').map((h) => h.node));
  $('#answer-title').focus();
}

// listen installs the search handlers. found is called with the results of a name search.
export function listen(found) {
  $('#ask').addEventListener('submit', async (event) => {
    event.preventDefault();
    const q = input.value.trim().replace(/\s+/g, ' ');
    if (!q) return;
    if (q.includes(' ')) {
      explain(q);
      return;
    }
    const all = await fetched('find', q).catch(() => []);
    if (all.length) found(all);
    else show([q], el('p', {}, 'No node, pod, block or Service has this name or address. To explain a connection, enter its source and destination.'));
  });
  let last = '';
  input.addEventListener('input', async () => {
    const words = input.value.split(' ');
    const word = words.pop();
    if (word === last || word.length < 2 || word.includes(':')) return;
    last = word;
    const all = await fetched('find', word).catch(() => []);
    if (word !== last) return;
    $('#names').replaceChildren(...all.filter((f) => f.what !== 'block').map((f) => el('option', { value: [...words, f.name].join(' ') }, `${f.what} on ${f.node}`)));
  });
}
