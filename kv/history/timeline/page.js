// The list of all operations. Only the rows in view are in the document, because a recording
// may contain a million.
const list = document.querySelector('#list'), space = list.firstElementChild, rows = space.firstElementChild;
const filter = document.querySelector('#filter'), band = document.querySelector('#band'), view = document.querySelector('#view');
let all = [], shown = [];

async function load() {
  const packed = await fetch('data:;base64,' + document.querySelector('#recording').textContent);
  const text = await new Response(packed.body.pipeThrough(new DecompressionStream('gzip'))).text();
  all = text.split('\n').slice(0, -1);
  search();
  const wrong = shown.findIndex(line => line.startsWith('wrong'));
  showRow(Math.max(0, wrong));
}

function parse(line) {
  const [kind, from, to, began, length, who, text] = line.split('\t');
  return {kind, from: +from, to: +to, began, length, who, text};
}

function search() {
  // The text follows five other fields. "client 1" must not find client 12. Events always remain,
  // because they may explain any operation.
  const text = filter.value.replace(/[^\w\s]/g, '\\$&') + (/\d$/.test(filter.value) ? '(?!\\d)' : '');
  const pattern = new RegExp('^event|^(?:[^\t]*\t){5}.*' + text, 'i');
  shown = filter.value ? all.filter(line => pattern.test(line)) : all;
  document.querySelector('#count').textContent = `${shown.length.toLocaleString('en')} of ${all.length.toLocaleString('en')}`;
  resize();
}

const rowHeight = () => parseFloat(getComputedStyle(list).getPropertyValue('--row'));

// Browsers limit the height of an element. In a longer list, one pixel of the scroll bar stands
// for several.
const scale = () => Math.min(1, 15e6 / (shown.length * rowHeight()));

function resize() {
  space.style.height = shown.length * rowHeight() * scale() + list.clientHeight * (1 - scale()) + 'px';
  draw();
}

function showRow(index) {
  list.scrollTop = ((index + .5) * rowHeight() - list.clientHeight / 2) * scale();
  draw();
}

// showTime shows the first operation that began at this time or later.
function showTime(time) {
  let from = 0, to = shown.length;
  while (from < to) {
    const middle = (from + to) >> 1;
    if (parse(shown[middle]).from < time) from = middle + 1; else to = middle;
  }
  showRow(from);
}

function draw() {
  const height = rowHeight(), top = list.scrollTop / scale(), first = Math.floor(top / height);
  const visible = shown.slice(first, first + Math.ceil(list.clientHeight / height) + 1).map(parse);
  // The bars end a little after the last call: one request that timed out would shrink all others.
  const start = visible[0]?.from, last = visible.at(-1)?.from, end = last + (last - start) / 10;
  rows.style.transform = `translateY(${list.scrollTop - top % height}px)`;
  for (const column of ['began', 'length']) rows.style.setProperty('--' + column, Math.max(0, ...visible.map(o => o[column].length)) + 'ch');
  rows.replaceChildren(...visible.map(o => row(o, start, end)));
  place(view, start, end, +band.dataset.start, +band.dataset.end);
  view.hidden = !visible.length;
}

function row(o, start, end) {
  const line = element('li', o.to ? o.kind : o.kind + ' open'), track = element('span', 'track'), bar = element('i');
  place(bar, o.from, o.to || end, start, end);
  track.append(bar);
  line.append(element('span', 'time', o.began), element('span', 'who', o.who), element('code', '', o.text),
    element('span', 'time', o.length), track);
  return line;
}

function element(name, kind = '', text = '') {
  const e = document.createElement(name);
  e.className = kind;
  e.textContent = text;
  return e;
}

function place(bar, from, to, start, end) {
  const percent = time => 100 * (Math.min(Math.max(time, start), end) - start) / (end - start || 1);
  bar.style.left = percent(from) + '%';
  bar.style.width = percent(to) - percent(from) + '%';
}

list.addEventListener('scroll', draw);
addEventListener('resize', resize);
filter.addEventListener('input', search);
for (const link of document.querySelectorAll('[data-time]')) link.addEventListener('click', () => showTime(+link.dataset.time));
band.addEventListener('click', event => {
  const axis = band.querySelector('.marks').getBoundingClientRect(), start = +band.dataset.start;
  showTime(start + (event.clientX - axis.left) / axis.width * (band.dataset.end - start));
});

// Everything else is visible first.
requestAnimationFrame(() => setTimeout(load));
