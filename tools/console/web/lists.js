// SPDX-License-Identifier: Apache-2.0
// Lists that the server pages with a cursor.
import {h, patch} from './dom.js';
import * as format from './format.js';
import {field} from './forms.js';
import {live} from './live.js';
import {get, pageSignal, query, updateQuery, visit} from './router.js';
import {table} from './tables.js';
import {card, empty, errorNotice, loading, muted, warningList} from './widgets.js';

/**
 * @typedef {string | null | undefined} Cursor
 * @typedef {Record<string, unknown>} Row
 * @typedef {{items: Row[], cursor: Cursor, warnings?: string[]}} Page
 * @typedef {Page & {total: number, offset: number, previous: Cursor, namesOnly?: boolean}} CountedPage
 * @typedef {Page & {scanned: number, remaining?: number}} ScannedPage
 * @typedef {[text: string, cursor: Cursor, enabled: boolean]} Link
 * @typedef {(cursor: Cursor) => void} GoTo
 */

const PAGE_SIZE = 50;
// A search that is left alone must not read a whole topic.
const SCAN_MAX = 1000000;

/**
 * A list without rows is not known to be empty if a server could not be asked.
 * @type {(page: Page, whenEmpty: Node) => Node}
 */
const emptyUnlessWarned = ({warnings = []}, whenEmpty) =>
  warnings.length > 0 ? empty('Nothing to show', 'The list may be incomplete; see above.') : whenEmpty;

/** @type {(text: string, links: Link[], goTo: GoTo) => Node} */
function pager(text, links, goTo) {
  const button = (/** @type {Link} */ [label, cursor, enabled]) =>
    h('button.small', {disabled: !enabled, onclick: () => goTo(cursor ?? undefined)}, label);
  return h(
    'div.pager',
    {},
    muted(text),
    links.some(([, , enabled]) => enabled) && h('div.actions', {}, links.map(button)),
  );
}

/** @type {(page: CountedPage, goTo: GoTo) => Node | false} */
function numberedPager({items, total, offset, cursor, previous}, goTo) {
  const [first, last] = [Math.min(offset + 1, total), offset + items.length].map(format.count);
  /** @type {Link[]} */
  const links = [
    ['Previous', previous, offset > 0],
    ['Next', cursor, cursor !== null],
  ];
  return total > 0 && pager(`${first}–${last} of ${format.count(total)}`, links, goTo);
}

/**
 * A list that the brokers page, and that refreshes itself. render(items) draws a page that has some. The
 * cursor is in the URL. Brokers cannot list backwards, so Previous returns to the pages that were shown.
 * @param {(cursor: Cursor) => Promise<CountedPage>} load
 * @param {(items: Row[]) => Node} render
 * @param {Node} whenEmpty
 */
export function cursorList(load, render, whenEmpty) {
  const earlier = (visit().cursors ??= []);
  /** @type {GoTo} */
  const goTo = (cursor) => {
    if (cursor === earlier.at(-1) || cursor === undefined) earlier.pop();
    else earlier.push(query().cursor);
    updateQuery({cursor});
    region.refresh();
  };
  const region = live(
    () => load(query().cursor),
    (/** @type {CountedPage} */ page) => {
      const {items, cursor, total} = page;
      const later = Boolean(query().cursor);
      const more = total > items.length ? `, ${format.count(total - items.length)} more` : '';
      const none = later ? empty('No later ones') : whenEmpty;
      /** @type {Link[]} */
      const links = [
        [later && earlier.length === 0 ? 'First page' : 'Previous', earlier.at(-1), later],
        ['Next', cursor, cursor !== null],
      ];
      return [
        items.length > 0 ? render(items) : emptyUnlessWarned(page, none),
        (items.length > 0 || later) && pager(`${format.count(items.length)} shown${more}`, links, goTo),
      ];
    },
  );
  return region;
}

/**
 * A card with a list that the server filters, sorts and pages. Its state is in the URL. `filters` are fields
 * besides the search box, and `defaults` are parameters that the URL can override. linkTo(name) serves users
 * who may open an item but not list them. Each row gets `loadedWith`, the parameters of its request. With
 * `namesFirst`, the first column appears without waiting for the others.
 * @param {{label: string, path: string, columns: object[], key: (row: Row) => unknown, whenEmpty: Node,
 *   filters?: {name: string}[], defaults?: Record<string, string>, intervalMs?: number,
 *   linkTo?: (name: string) => Node, namesFirst?: boolean}} options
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
  namesFirst,
}) {
  const direct = h('div.notices.padded');
  /** @type {(page: CountedPage | undefined, error?: {status?: number}) => void} */
  const onDraw = (_, error) =>
    patch(
      direct,
      linkTo &&
        error?.status === 403 &&
        (state().q ? ['Open ', linkTo(state().q)] : 'You can still open one by typing its name above.'),
    );
  const names = ['q', 'sort', 'order', 'cursor', ...filters.map(({name}) => name)];
  /** @returns {Record<string, string>} */
  const state = () => ({
    order: 'asc',
    ...defaults,
    ...Object.fromEntries(Object.entries(query()).filter(([name]) => names.includes(name))),
  });
  const change = (/** @type {Record<string, unknown>} */ changes) => {
    updateQuery({cursor: undefined, ...changes});
    complete = false;
    region.refresh();
  };
  let complete = false;
  const load = async (/** @type {(page: CountedPage) => void} */ showMeanwhile) => {
    const loadedWith = state();
    const parameters = {...loadedWith, limit: PAGE_SIZE};
    if (namesFirst && !complete && loadedWith.sort === 'name')
      showMeanwhile({...(await get(path, {...parameters, namesOnly: true})), namesOnly: true});
    /** @type {CountedPage} */
    const result = await get(path, parameters);
    complete = true;
    return {...result, items: result.items.map((item) => ({...item, loadedWith}))};
  };
  /** @type {(column: object, index: number) => object} */
  const pending = (one, index) => (index === 0 ? one : {...one, cell: () => muted('…')});
  const none = (/** @type {CountedPage} */ {total}) => {
    if (total > 0) return empty('No later ones');
    return state().q ? empty('Nothing matches', 'Try another search.') : whenEmpty;
  };
  const region = live(
    load,
    (/** @type {CountedPage} */ page) => [
      table(label, page.namesOnly ? columns.map(pending) : columns, page.items, {
        key,
        sorting: {...state(), change},
        whenEmpty: emptyUnlessWarned(page, none(page)),
      }),
      numberedPager(page, (cursor) => change({cursor})),
    ],
    {intervalMs, onDraw},
  );

  /** @type {number | undefined} */
  let typing;
  const signal = pageSignal();
  const oninput = (/** @type {{target: HTMLInputElement}} */ {target}) => {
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
 * element has the method restart(), which loads the first page again. Back restores what was loaded.
 * @param {(cursor: Cursor) => Promise<Page & {scanned?: number}>} load
 * @param {(items: Row[], last?: ScannedPage) => Node} render
 * @param {Node} whenEmpty
 */
export function growingList(load, render, whenEmpty) {
  const element = h('div.live', {'aria-busy': 'true'}, loading());
  const signal = pageSignal();
  /** @type {Row[]} */
  let items = [];
  /** @type {ScannedPage | undefined} */
  let last;
  /** @type {unknown} */
  let error;
  /** @type {object | null} */
  let run = null;

  const more = async () => {
    const own = (run = {});
    const wanted = items.length + 1;
    const scannedMax = (last?.scanned ?? 0) + SCAN_MAX;
    error = undefined;
    do {
      if (last) element.redraw();
      const page = await load(last?.cursor).catch((reason) => ({reason}));
      if (run !== own || signal.aborted) return;
      if ('reason' in page) {
        error = page.reason;
        break;
      }
      last = {...page, scanned: (last?.scanned ?? 0) + (page.scanned ?? 0)};
      items.push(...page.items);
      visit().list = {items, last};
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
  const status = (/** @type {ScannedPage} */ {scanned, remaining = 0, cursor}) =>
    h(
      'div.pager',
      {},
      muted(
        `${format.count(items.length)} shown`,
        scanned > items.length && ` of ${format.count(scanned)} scanned`,
        scanned > items.length && remaining > 0 && `, ${format.count(remaining)} to go`,
      ),
      run &&
        remaining > 0 &&
        h('progress', {max: scanned + remaining, value: scanned, 'aria-label': 'Scanned'}),
      cursor !== null && h('button.small', {onclick: run ? stop : more}, buttonText()),
    );
  const none = () => last?.cursor === null && emptyUnlessWarned(last, whenEmpty);
  element.redraw = () =>
    patch(
      element,
      h('div.notices', {}, error ? errorNotice(error) : warningList(last?.warnings)),
      h('div', {}, items.length > 0 ? render(items, last) : none()),
      last && (items.length > 0 || last.cursor !== null || last.scanned > 0) && status(last),
    );
  element.restart = () => {
    [items, last] = [[], undefined];
    more();
  };
  document.addEventListener('clusterchange', element.restart, {signal});
  if (visit().list) {
    ({items, last} = visit().list);
    stop();
  } else {
    element.restart();
  }
  return element;
}
