// SPDX-License-Identifier: Apache-2.0
// Tables, and lists that the server pages.
import {h, patch} from './dom.js';
import * as format from './format.js';
import {field} from './forms.js';
import {live} from './live.js';
import {get, pageSignal, query, updateQuery} from './router.js';
import {card, empty, errorNotice, loading, muted, warningList} from './widgets.js';

const PAGE_SIZE = 50;
// A search that is left alone must not read a whole topic.
const SCAN_MAX = 1000000;

/** A column has a title and cell(row), and optionally `numeric`, `minor` and a `sort` key. */
export const column = (title, cell, options = {}) => ({title, cell, ...options});

/** A column with the member `key`, formatted as a number. */
export function numberColumn(title, key, formatter = format.count, options = {}) {
  return column(title, (row) => formatter(row[key]), {numeric: true, ...options});
}

/** Narrow screens omit such a column, so that the others need no scrolling. */
export const minor = (one) => one && {...one, minor: true};

const classesOf = (one) => ['numeric', 'minor'].filter((name) => one[name]).join(' ') || false;

export const actionColumn = (cell) =>
  column(h('span.hidden', {}, 'Changes'), (row) => h('div.actions', {}, cell(row)), {numeric: true});

function headerCell(one, sorting) {
  const {title, numeric, sort} = one;
  const active = sort && sorting?.sort === sort;
  const next = active ? (sorting.order === 'asc' ? 'desc' : 'asc') : numeric ? 'desc' : 'asc';
  return h(
    'th',
    {
      scope: 'col',
      class: classesOf(one),
      'aria-sort': active && (sorting.order === 'asc' ? 'ascending' : 'descending'),
    },
    sort && sorting ? h('button', {onclick: () => sorting.change({sort, order: next})}, title) : title,
  );
}

/**
 * `key(row)` identifies a row, so that a refresh never moves the focus to another row's button. Shows
 * `whenEmpty` instead of a table without rows.
 */
export function table(label, columns, rows, {whenEmpty, sorting, key} = {}) {
  if (rows.length === 0 && whenEmpty) return whenEmpty;
  const shown = columns.filter(Boolean);
  return h(
    'div.scroller',
    {tabindex: 0, role: 'group', 'aria-label': label},
    h(
      'table',
      {},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          shown.map((one) => headerCell(one, sorting)),
        ),
      ),
      h(
        'tbody',
        {},
        rows.map((row) =>
          h(
            'tr',
            {'data-key': key?.(row)},
            shown.map((one) => h('td', {class: classesOf(one)}, one.cell(row))),
          ),
        ),
      ),
    ),
  );
}

function pager(offset, total, change) {
  const button = (text, to, enabled) =>
    h('button.small', {disabled: !enabled, onclick: () => change({offset: to})}, text);
  const last = Math.min(offset + PAGE_SIZE, total);
  return (
    total > 0 &&
    h(
      'div.pager',
      {},
      muted(`${format.count(Math.min(offset + 1, total))}–${format.count(last)} of ${format.count(total)}`),
      (total > PAGE_SIZE || offset > 0) &&
        h(
          'div.actions',
          {},
          button('Previous', Math.max(0, offset - PAGE_SIZE), offset > 0),
          button('Next', last, last < total),
        ),
    )
  );
}

/**
 * A card with a list that the server filters, sorts and pages. Its state is in the URL. `filters` are fields
 * besides the search box, and `defaults` are parameters that the URL can override. linkTo(name) serves users
 * who may open an item but not list them. Each row gets `loadedWith`, the parameters of its request.
 */
export function pagedList({
  label,
  path,
  columns,
  key,
  whenEmpty,
  filters = [],
  defaults = {},
  intervalMs,
  linkTo,
}) {
  const direct = h('div.notices.padded');
  const onDraw = (_, error) =>
    patch(
      direct,
      linkTo &&
        error?.status === 403 &&
        (state().q ? ['Open ', linkTo(state().q)] : 'You can still open one by typing its name above.'),
    );
  const names = ['q', 'sort', 'order', 'offset', ...filters.map(({name}) => name)];
  const state = () => ({
    order: 'asc',
    ...defaults,
    ...Object.fromEntries(Object.entries(query()).filter(([name]) => names.includes(name))),
  });
  const change = (changes) => {
    updateQuery({offset: undefined, ...changes});
    region.refresh();
  };
  const region = live(
    async () => {
      const loadedWith = state();
      const result = await get(path, {...loadedWith, limit: PAGE_SIZE});
      return {...result, items: result.items.map((item) => ({...item, loadedWith}))};
    },
    ({items, total}) => [
      table(label, columns, items, {
        key,
        sorting: {...state(), change},
        whenEmpty: state().q || total > 0 ? empty('Nothing matches', 'Try another search.') : whenEmpty,
      }),
      pager(Number(state().offset ?? 0), total, change),
    ],
    {intervalMs, onDraw},
  );

  let typing;
  const signal = pageSignal();
  const oninput = ({target}) => {
    clearTimeout(typing);
    const value = target.type === 'checkbox' ? target.checked : target.value.trim();
    typing = setTimeout(() => signal.aborted || change({[target.name]: value || undefined}), 150);
  };
  const fields = [{name: 'q', label: 'Search', type: 'search', wide: true}, ...filters];
  return card(null, [
    h(
      'div.toolbar',
      {oninput, onchange: oninput},
      fields.map((one) => field({...one, value: state()[one.name]})),
    ),
    region,
    direct,
  ]);
}

/**
 * A list that grows by a page at a time. load(cursor) resolves to items and a cursor, which is null at the
 * end. render(items) draws all items so far. While a filter matches nothing, it keeps searching until the
 * user stops it or SCAN_MAX items are scanned. A page can say how many are `remaining`. The
 * element has the method restart(), which loads the first page again.
 */
export function growingList(load, render, whenEmpty) {
  const element = h('div.live', {'aria-busy': 'true'}, loading());
  const signal = pageSignal();
  let items, last, error, run;

  const more = async () => {
    const own = (run = {});
    const wanted = items.length + 1;
    const scannedMax = (last?.scanned ?? 0) + SCAN_MAX;
    error = undefined;
    do {
      if (last) element.redraw();
      const page = await load(last?.cursor).catch((reason) => ({reason}));
      if (run !== own || signal.aborted) return;
      error = page.reason;
      if (error) break;
      last = {...page, scanned: (last?.scanned ?? 0) + (page.scanned ?? 0)};
      items.push(...page.items);
    } while (
      last.cursor !== null &&
      items.length < wanted &&
      last.scanned < scannedMax &&
      !last.warnings?.length
    );
    stop();
  };
  const stop = () => {
    run = null;
    element.removeAttribute('aria-busy');
    element.redraw();
  };
  const buttonText = () => (run ? 'Stop searching' : items.length > 0 ? 'Load more' : 'Keep searching');
  element.redraw = () =>
    patch(
      element,
      h('div.notices', {}, error ? errorNotice(error) : warningList(last?.warnings)),
      h('div', {}, items.length > 0 ? render(items, last) : last?.cursor === null && whenEmpty),
      last &&
        (items.length > 0 || last.cursor !== null || last.scanned > 0) &&
        h(
          'div.pager',
          {},
          muted(
            `${format.count(items.length)} shown`,
            last.scanned > items.length && ` of ${format.count(last.scanned)} scanned`,
            last.scanned > items.length && last.remaining > 0 && `, ${format.count(last.remaining)} to go`,
          ),
          run &&
            last.remaining > 0 &&
            h('progress', {max: last.scanned + last.remaining, value: last.scanned, 'aria-label': 'Scanned'}),
          last.cursor !== null && h('button.small', {onclick: run ? stop : more}, buttonText()),
        ),
    );
  element.restart = () => {
    [items, last] = [[], undefined];
    more();
  };
  document.addEventListener('clusterchange', element.restart, {signal});
  element.restart();
  return element;
}
