// SPDX-License-Identifier: Apache-2.0
// Tables and their columns.
import {h} from './dom.js';
import * as format from './format.js';

/** A column has a title and cell(row), and optionally `numeric`, `minor` and a `sort` key. */
export const column = (title, cell, options = {}) => ({title, cell, ...options});

/** A column with the member `key`, formatted as a number. */
export function numberColumn(title, key, formatter = format.count, options = {}) {
  return column(title, (row) => formatter(row[key]), {numeric: true, ...options});
}

/** Narrow screens omit such a column, so that the others need no scrolling. */
export const minor = (one) => one && {...one, minor: true};

const classesOf = (one) => ['numeric', 'minor', 'pinned'].filter((name) => one[name]).join(' ') || false;

/** It stays in view when a narrow screen scrolls the other columns. */
export const actionColumn = (cell) =>
  column(h('span.hidden', {}, 'Changes'), (row) => h('div.actions', {}, cell(row)), {
    numeric: true,
    pinned: true,
  });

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
