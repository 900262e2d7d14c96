// SPDX-License-Identifier: Apache-2.0
// Messages that consumers cannot see yet: timers and open transactions.
import {url} from '../api.js';
import {rowButton} from '../change.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {live} from '../live.js';
import {get, query} from '../router.js';
import {actionColumn, column, numberColumn, pagedList, table} from '../tables.js';
import {card, clipped, empty, link, muted, since, topicLink} from '../widgets.js';

const messageLink = ({topic, broker, commitLogOffset, msgId}) =>
  link(
    url`/topics/${topic}/pending/${broker}/${commitLogOffset}?id=${msgId}`,
    h('code.clipped', {}, msgId || 'No id'),
  );

export function timerTopicsPage() {
  return page(
    {title: 'Timers', description: 'Messages that are waiting for their delivery time.'},
    pagedList({
      label: 'Topics with timers',
      path: '/timers',
      key: ({topic}) => topic,
      defaults: {sort: 'pending', order: 'desc'},
      whenEmpty: empty('No pending timers', 'Send a message with a delay to see it here.'),
      columns: [
        column('Topic', ({topic}) => link(url`/timers/${topic}`, topic), {sort: 'topic'}),
        numberColumn('Pending', 'pending', format.count, {sort: 'pending'}),
      ],
    }),
  );
}

export function timersPage({topic}) {
  const path = url`/topics/${topic}/timers`;
  const recall = ({msgId, recallHandle}) =>
    rowButton('Recall', msgId, {
      title: 'Recall this message',
      needs: ['recall', {topic}],
      action: 'Recall',
      done: 'The message is recalled',
      danger: true,
      request: () => ['POST', `${path}/recall`, {handle: recallHandle}],
    });
  // Pages overlap at their last due time, unless all of a page's messages have the same one.
  const next = (items) => Math.max(items.at(-1).dueMs, items[0].dueMs + 1);
  const render = ({items, more}) => [
    table(
      'Timers',
      [
        column('Due', ({dueMs}) => h('span.nowrap', {}, format.time(dueMs), ' ', muted(since(dueMs)))),
        column('Message id', (timer) => messageLink({...timer, topic, broker: timer.brokerName})),
        column('Tag', ({tag}) => clipped(tag)),
        column('Keys', ({keys}) => clipped(keys)),
        column('Replica group', ({brokerName}) => brokerName),
        actionColumn(recall),
      ],
      items,
      {key: ({recallHandle}) => recallHandle, whenEmpty: empty('No pending timers')},
    ),
    more &&
      h(
        'div.pager',
        {},
        muted(`${items.length} shown`),
        link(url`/timers/${topic}?from=${next(items)}`, 'Later messages'),
      ),
  ];
  return page(
    {title: `Timers of ${topic}`, parents: [['/timers', 'Timers']]},
    card(
      null,
      live(() => get(path, {from: query().from, limit: 100}), render),
    ),
  );
}

export function transactionsPage() {
  const end = ({msgId, broker, topic}, outcome, text, done) =>
    rowButton(text, msgId, {
      title: `${text} this transaction`,
      needs: ['endTransaction', {topic}],
      action: text,
      done,
      danger: outcome === 'rollback',
      request: () => ['POST', '/transactions/end', {broker, id: msgId, outcome}],
    });
  return page(
    {title: 'Transactions', description: 'Messages whose producer has neither committed nor rolled back.'},
    pagedList({
      label: 'Open transactions',
      path: '/transactions',
      key: ({broker, msgId}) => `${broker}/${msgId}`,
      defaults: {sort: 'ageMs', order: 'desc'},
      whenEmpty: empty('No open transactions'),
      columns: [
        column('Message id', messageLink),
        column('Topic', ({topic}) => topicLink(topic), {sort: 'topic'}),
        column('Producer group', ({producerGroup}) => clipped(producerGroup), {sort: 'producerGroup'}),
        column('Keys', ({keys}) => clipped(keys)),
        numberColumn('Age', 'ageMs', format.duration, {sort: 'ageMs'}),
        column('Checks', ({checks, lastResponse}) => [checks > 0 && muted(`${lastResponse} · `), checks], {
          numeric: true,
          sort: 'checks',
        }),
        actionColumn((open) => [
          end(open, 'commit', 'Commit', 'The transaction is committed'),
          end(open, 'rollback', 'Roll back', 'The transaction is rolled back'),
        ]),
      ],
    }),
  );
}
