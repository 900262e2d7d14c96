// SPDX-License-Identifier: Apache-2.0
import {queryString, url} from '../api.js';
import {changeButton} from '../change.js';
import {h, patch, replace} from '../dom.js';
import * as format from '../format.js';
import {form} from '../forms.js';
import {page} from '../layout.js';
import {growingList, pagedList} from '../lists.js';
import {ifPermitted} from '../permissions.js';
import {get, navigate, pageSignal, query} from '../router.js';
import {column, minor, numberColumn, table} from '../tables.js';
import {badge, card, clipped, empty, errorNotice, link, messagePath, mono, muted, since} from '../widgets.js';
import {expandableBody} from './body.js';

export const PREFIX = '%DLQ%';
const OUTCOMES_SHOWN = 200;
const OUTCOMES = {
  resent: ['good', 'Resent'],
  alreadyResent: ['plain', 'Already resent'],
  discarded: ['good', 'Discarded'],
  alreadyDiscarded: ['plain', 'Already discarded'],
  failed: ['bad', 'Failed'],
  unknown: ['warning', 'Unknown'],
};

export function deadLetterGroupsPage() {
  const groupCell = ({name}) =>
    link(url`/dead-letters/${name.slice(PREFIX.length)}`, name.slice(PREFIX.length));
  return page(
    {
      title: 'Dead letters',
      description: 'Messages that a group has failed to process after all its retries.',
    },
    pagedList({
      label: 'Groups with dead letters',
      path: '/topics',
      namesFirst: true,
      key: ({name}) => name,
      defaults: {kind: 'deadLetter', sort: 'name'},
      whenEmpty: empty('No dead letters', 'No message has exhausted its retries.'),
      columns: [
        column('Group', groupCell, {sort: 'name'}),
        numberColumn('Pending', 'deadLetters', format.count, {sort: 'deadLetters'}),
        numberColumn('Stored', 'messages', format.count, {sort: 'messages'}),
        numberColumn('Latest', 'lastWriteMs', since, {sort: 'lastWriteMs'}),
      ],
    }),
  );
}

/** Failures come first, so that they are visible among thousands of outcomes. */
function outcomeReport(outcomes) {
  const of = (kind) => outcomes.filter(({outcome}) => outcome === kind);
  const order = ['failed', 'unknown', 'resent', 'discarded', 'alreadyResent', 'alreadyDiscarded'];
  const shown = order.flatMap(of).slice(0, OUTCOMES_SHOWN);
  const save = () => download('outcomes.jsonl', outcomes);
  return (
    outcomes.length > 0 &&
    h(
      'div.card',
      {},
      h(
        'div.bounded',
        {},
        table(
          'Outcomes',
          [
            column('Message id', ({msgId}) => mono(msgId)),
            column('Outcome', ({outcome}) => badge(...OUTCOMES[outcome])),
            column('Detail', ({detail}) => muted(format.plain(detail))),
          ],
          shown,
        ),
      ),
      h(
        'div.pager',
        {},
        muted(`${shown.length} of ${format.plural(outcomes.length, 'outcome')}`),
        h('button.small', {onclick: save}, 'Download'),
      ),
    )
  );
}

function download(name, objects) {
  const href = URL.createObjectURL(new Blob(objects.map((object) => `${JSON.stringify(object)}\n`)));
  h('a', {href, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

function exportButton(group, filter, problems) {
  const onclick = async ({currentTarget: button}) => {
    const messages = [];
    button.disabled = true;
    try {
      let cursor;
      do {
        button.textContent = `Exporting ${format.count(messages.length)}`;
        const part = await get(url`/groups/${group}/dead-letters/export`, {...filter, cursor, limit: 500});
        // A file cannot show a warning, and would look complete.
        if (part.warnings.length > 0) throw new Error(`Nothing was exported: ${part.warnings[0]}`);
        messages.push(...part.items);
        cursor = part.cursor;
      } while (cursor !== null);
      download(`${group}-dead-letters.jsonl`, messages);
      replace(problems);
    } catch (error) {
      replace(problems, errorNotice(error));
    }
    Object.assign(button, {disabled: false, textContent: 'Export'});
  };
  return ifPermitted(['readDeadLetters', {group}], h('button', {onclick}, 'Export'));
}

/** `selection()` returns the parameters that select the dead letters. */
export function resendButton(text, {group, selection, ...options}) {
  return changeButton(
    text,
    {
      title: `Resend to ${group}`,
      needs: ['resendDeadLetters', {group}],
      action: 'Resend',
      done: 'The dead letters are resent',
      extension: true,
      fields: [
        {name: 'rate', label: 'Messages per second', type: 'number', min: 1, value: 100, required: true},
        {name: 'again', label: 'Include those that have been resent before', type: 'checkbox'},
      ],
      request: (values) => ['POST', url`/groups/${group}/dead-letters/resend`, {...values, ...selection()}],
      report: outcomeReport,
    },
    options,
  );
}

/** Takes the same arguments as resendButton. */
export function discardButton(text, {group, selection, ...options}) {
  return changeButton(
    text,
    {
      title: `Discard dead letters of ${group}`,
      needs: ['discardDeadLetters', {group}],
      action: 'Discard',
      done: 'The dead letters are discarded',
      extension: true,
      request: () => ['POST', url`/groups/${group}/dead-letters/discard`, selection()],
      report: outcomeReport,
    },
    options,
  );
}

/** The second line of a cell. */
const subtext = (text) => text && h('small.clipped.muted', {title: text}, text);

function stateCell({resentTimestamp, discardedTimestamp}) {
  if (!resentTimestamp && !discardedTimestamp) return muted('Pending');
  const state = resentTimestamp ? badge('good', 'Resent') : badge('plain', 'Discarded');
  return h('span', {title: format.time(resentTimestamp ?? discardedTimestamp)}, state);
}

export function deadLettersPage({group}) {
  const path = url`/groups/${group}/dead-letters`;
  const {topic, tag, sql, pending} = query();
  const filter = {topic, tag, sql};
  const selected = new Set();
  const selectionActions = h('div.actions');
  const onSelection = () => {
    const options = {group, selection: () => ({ids: [...selected]}), disabled: selected.size === 0};
    patch(selectionActions, [
      discardButton('Discard selected', options),
      resendButton('Resend selected', options),
    ]);
  };
  onSelection();
  // The list restarts at its first page, which would hide part of the selection.
  const clearSelection = () => {
    selected.clear();
    onSelection();
  };
  document.addEventListener('clusterchange', clearSelection, {signal: pageSignal()});

  const checkbox = ({msgId, offsetMsgId}) =>
    h('input', {
      type: 'checkbox',
      'aria-label': `Select ${msgId}`,
      '.checked': selected.has(offsetMsgId),
      onchange: ({target}) => {
        selected[target.checked ? 'add' : 'delete'](offsetMsgId);
        onSelection();
      },
    });
  const render = (items) =>
    table(
      'Dead letters',
      [
        column(h('span.hidden', {}, 'Selected'), checkbox),
        column('Dead since', (letter) =>
          link(
            messagePath({...letter, topic: PREFIX + group, queueId: 0}),
            h('span.nowrap', {}, format.time(letter.storeTimestamp)),
          ),
        ),
        minor(column('Id, keys', ({msgId, keys}) => [h('code.id', {}, msgId), subtext(keys)])),
        minor(column('Topic, tag', (letter) => [clipped(letter.topic), subtext(letter.tag)])),
        minor(column('Failure', (row) => [clipped(row.failureReason), subtext(row.failureConsumer)])),
        column('Body', (letter) => expandableBody({...letter, topic: PREFIX + group, queueId: 0}, 'Show')),
        column('State', stateCell),
      ],
      items,
      {key: ({offsetMsgId}) => offsetMsgId},
    );
  const controls = form(
    'form.toolbar',
    [
      {name: 'topic', label: 'Topic', value: topic, placeholder: 'All'},
      {name: 'tag', label: 'Tags', value: tag, placeholder: 'a || b'},
      {name: 'sql', label: 'SQL92 filter', value: sql, wide: true},
      {name: 'pending', label: 'Only pending', type: 'checkbox', value: pending},
    ],
    (values) => navigate(location.pathname + queryString({...values, pending: values.pending || undefined})),
    h('button', {}, 'Show'),
  );

  const problems = h('div.notices');
  const filtered = Object.values(filter).some(Boolean);
  return page(
    {
      title: `Dead letters of ${group}`,
      parents: [['/dead-letters', 'Dead letters']],
      description: ['A resent message goes only to the group ', link(url`/groups/${group}`, group), '.'],
      actions: [
        exportButton(group, {...filter, pending}, problems),
        selectionActions,
        filtered && discardButton('Discard all matching', {group, selection: () => filter}),
        resendButton(filtered ? 'Resend all matching' : 'Resend all', {
          group,
          selection: () => filter,
          style: 'primary',
        }),
      ],
    },
    problems,
    card(null, [
      controls,
      growingList(
        (cursor) => get(path, {...filter, pending, cursor}),
        render,
        empty('No dead letters', (filtered || pending) && 'Nothing matches this selection.'),
      ),
    ]),
  );
}
