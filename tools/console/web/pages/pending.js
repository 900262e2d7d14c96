// SPDX-License-Identifier: Apache-2.0
// Messages that consumers cannot see yet: timers and open transactions.
import {url} from '../api.js';
import {rowButton} from '../change.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {cursorList, pagedList} from '../lists.js';
import {get, query} from '../router.js';
import {actionColumn, column, minor, numberColumn, table} from '../tables.js';
import {card, clipped, empty, link, muted, since, topicLink} from '../widgets.js';

const messageLink = ({topic, broker, commitLogOffset, msgId}) =>
  link(
    url`/topics/${topic}/pending/${broker}/${commitLogOffset}?id=${msgId}`,
    h('code.id', {}, msgId || 'No id'),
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
      title: `Recall message ${msgId}`,
      needs: ['recall', {topic}],
      action: 'Recall',
      done: 'The message is recalled',
      danger: true,
      request: () => ['POST', `${path}/recall`, {handle: recallHandle}],
    });
  const render = (items) =>
    table(
      'Timers',
      [
        column('Due', ({dueMs}) => h('span.timestamp', {}, format.time(dueMs), ' ', muted(since(dueMs)))),
        column('Message id', (timer) => messageLink({...timer, topic, broker: timer.brokerName})),
        minor(column('Tag', ({tag}) => clipped(tag))),
        minor(column('Keys', ({keys}) => clipped(keys))),
        minor(column('Replica group', ({brokerName}) => brokerName)),
        actionColumn(recall),
      ],
      items,
      {key: ({brokerName, commitLogOffset}) => `${brokerName}/${commitLogOffset}`},
    );
  const load = (cursor) => get(path, {from: query().from, cursor, limit: 100});
  return page(
    {title: `Timers of ${topic}`, parents: [['/timers', 'Timers']]},
    card(null, cursorList(load, render, empty('No pending timers'))),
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
