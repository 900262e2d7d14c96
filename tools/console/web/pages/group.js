// SPDX-License-Identifier: Apache-2.0
import {url} from '../api.js';
import {changeButton, rowButton} from '../change.js';
import {historyLoader, timeChart} from '../chart.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {attributeChanges, attributeValues, changedValues} from '../forms.js';
import {page} from '../layout.js';
import {cursorList, pagedList} from '../lists.js';
import {live, liveInTwoParts} from '../live.js';
import {ifPermitted} from '../permissions.js';
import {remedy} from '../remedy.js';
import {get, navigate, query} from '../router.js';
import {actionColumn, column, minor, numberColumn, table} from '../tables.js';
import {
  badge,
  card,
  clipped,
  empty,
  groupLink,
  link,
  messagePath,
  mono,
  muted,
  notice,
  since,
  statistics,
  topicLink,
} from '../widgets.js';
import {quotaCard} from './quotas.js';

const TONES = {
  healthy: 'good',
  slow: 'warning',
  offline: 'warning',
  unordered: 'warning',
  unknown: 'warning',
};
const toneOf = (state) => TONES[state] ?? 'bad';
const capitalized = (text) => text[0].toUpperCase() + text.slice(1);
const ATTRIBUTES = {parent: 'lite.bind.topic', model: 'lite.sub.model', wildcard: 'lite.sub.wildcard'};
const LITE_STATES = {
  ready: ['plain', 'Ready'],
  blocked: ['plain', 'Message in flight'],
  noSubscriber: ['warning', 'No subscriber'],
};

function settingsOf({attributes, ...settings}) {
  const wildcard = ATTRIBUTES.wildcard in attributes;
  return {...settings, ...attributeValues(ATTRIBUTES, attributes), wildcard};
}

function settingParameters(values, before) {
  const {retryMaxTimes, consumeEnable, consumeMessageOrderly} = changedValues(values, before);
  const attributes = attributeChanges(ATTRIBUTES, values, before);
  return {retryMaxTimes, consumeEnable, consumeMessageOrderly, attributes};
}

function settingFields(current) {
  return [
    {
      name: 'retryMaxTimes',
      label: 'Retries before a message becomes a dead letter',
      type: 'number',
      min: 0,
      required: true,
    },
    {name: 'consumeEnable', label: 'Deliver messages to this group', type: 'checkbox'},
    {name: 'consumeMessageOrderly', label: 'Consume in order', type: 'checkbox'},
    {name: 'parent', label: 'Parent topic', help: 'Only for a group that consumes lite topics'},
    {
      name: 'model',
      label: 'Subscriptions',
      type: 'select',
      options: [['', 'Not set (shared)'], 'Shared', 'Exclusive'],
      when: ({parent}) => Boolean(parent),
    },
    {name: 'wildcard', label: 'Read all lite topics', type: 'checkbox', when: ({parent}) => Boolean(parent)},
  ].map((description) => ({...description, value: current[description.name]}));
}

export function groupsPage() {
  const defaults = {retryMaxTimes: 16, consumeEnable: true, consumeMessageOrderly: false};
  const create = changeButton(
    'Create group',
    {
      title: 'Create a consumer group',
      needs: ['changeGroup'],
      action: 'Create',
      done: 'The group is created',
      perCluster: {},
      fields: [{name: 'name', label: 'Name', required: true}, ...settingFields(defaults)],
      request: ({name, ...values}) => [
        'PUT',
        url`/groups/${name}/settings`,
        {...settingParameters(values, defaults), onlyCreate: true},
      ],
    },
    {style: 'primary'},
  );
  const members = (count) => (count === 0 ? badge('plain', 'None') : format.count(count));
  return page(
    {title: 'Consumer groups', actions: create},
    pagedList({
      label: 'Consumer groups',
      path: '/groups',
      linkTo: groupLink,
      namesFirst: true,
      key: ({name}) => name,
      defaults: {sort: 'name'},
      whenEmpty: empty('No consumer groups yet', 'A group appears when its first consumer starts.'),
      columns: [
        column('Group', ({name}) => groupLink(name), {sort: 'name'}),
        column('State', ({state}) => badge(toneOf(state), capitalized(state)), {sort: 'state'}),
        minor(numberColumn('Members', 'members', members, {sort: 'members'})),
        minor(numberColumn('Topics', 'topics', format.count, {sort: 'topics'})),
        minor(numberColumn('Out per second', 'outPerSecond', format.rate, {sort: 'outPerSecond'})),
        numberColumn('Lag', 'lag', format.count, {sort: 'lag'}),
        minor(numberColumn('Lag age', 'lagAgeMs', format.duration, {sort: 'lagAgeMs'})),
      ],
    }),
  );
}

function resetPreview({queues}) {
  return h(
    'div.card.bounded',
    {},
    table(
      'Offsets',
      [
        column('Queue', ({brokerName, queueId}) => `${brokerName} / ${queueId}`),
        numberColumn('Offset now', 'before'),
        numberColumn('Offset after', 'after'),
        column('Lag now', ({maxOffset, before}) => format.count(maxOffset - before), {numeric: true}),
        column('Lag after', ({maxOffset, after}) => format.count(maxOffset - after), {numeric: true}),
      ],
      queues,
    ),
  );
}

function groupActions(group) {
  const path = url`/groups/${group}`;
  const resetFields = async () => {
    const names = new Set((await get(path)).queues.map(({topic}) => topic));
    const topics = [...names].sort((a, b) => a.startsWith('%') - b.startsWith('%'));
    return [
      {
        name: 'topic',
        label: 'Topic',
        value: query().topic,
        required: true,
        ...(topics.length > 0 && {type: 'select', options: topics}),
      },
      {
        name: 'to',
        label: 'Reset to',
        value: query().to,
        type: 'select',
        options: [
          ['time', 'A point in time'],
          ['oldest', 'The oldest message'],
          ['newest', 'The end, skipping the backlog'],
        ],
      },
      {
        name: 'time',
        label: 'Time',
        type: 'datetime-local',
        required: true,
        when: ({to}) => to === 'time',
        value: format.time(Date.now() - 3600000).replace(' ', 'T'),
      },
    ];
  };
  let before;
  return [
    changeButton('Reset offsets', {
      title: `Reset the offsets of ${group}`,
      needs: ['resetOffsets', {group}],
      action: 'Reset',
      done: 'The offsets are reset',
      danger: true,
      fields: resetFields,
      details: resetPreview,
      request: (values) => ['POST', `${path}/reset`, values],
    }),
    changeButton('Edit', {
      title: `Edit ${group}`,
      needs: ['changeGroup', {group}],
      action: 'Save',
      done: 'The group is saved',
      perCluster: {group},
      fields: async () => settingFields((before = settingsOf(await get(`${path}/settings`)))),
      request: (values) => ['PUT', `${path}/settings`, settingParameters(values, before)],
    }),
    changeButton('Delete', {
      title: `Delete ${group}`,
      needs: ['deleteGroup', {group}],
      action: 'Delete',
      done: 'The group is deleted',
      perCluster: {group},
      danger: true,
      fields: [{name: 'removeOffset', label: 'Also delete its offsets', type: 'checkbox'}],
      request: (values) => ['DELETE', path, values],
      after: () => navigate('/groups'),
    }),
  ];
}

function summary({
  group,
  state,
  diagnosis,
  remedy: advice,
  throttledBy,
  filters,
  ready,
  inFlight,
  retries,
  scheduledRetries,
  deadLetters,
  failureReason,
  failureConsumer,
}) {
  return [
    notice(
      toneOf(state),
      capitalized(diagnosis),
      advice && remedy(advice, {group}),
      failureReason &&
        h('p', {}, 'The latest dead letter failed on ', mono(failureConsumer), ': ', mono(failureReason)),
      throttledBy.map((quota) => h('p', {}, `Throttled in the last minute by ${quota}.`)),
      filters.length > 0 &&
        h('p', {}, 'The lag includes messages that these filters drop: ', mono(filters.join(', '))),
    ),
    statistics([
      ['Ready', format.count(ready), 'Waiting for a consumer'],
      ['In flight', format.count(inFlight), 'Delivered, not committed'],
      ['Retries', format.count(retries), `Due now; ${format.count(scheduledRetries)} more scheduled`],
      [
        'Dead letters',
        format.count(deadLetters),
        ifPermitted(['readDeadLetters', {group}], link(url`/dead-letters/${group}`, 'Browse and resend')),
      ],
    ]),
  ];
}

function lagChart({samples}) {
  const names = [...new Set(samples.toReversed().flatMap(({queues}) => Object.keys(queues)))]
    .slice(0, 8)
    .sort();
  const series = names.map((label) => ({
    label: label.replace(/\/-1$/, '/lite topics'),
    value: ({lag, queues}) => (lag === null ? null : (queues[label] ?? 0)),
  }));
  return timeChart('Lag per queue', {
    samples,
    unit: 'messages',
    series: series.length > 0 ? series : [{label: 'Lag', value: ({lag}) => lag}],
  });
}

function liteTopicsCard({largest, oldest, laggingTopics}) {
  const key = ({liteTopic, brokerName}) => `${brokerName}/${liteTopic}`;
  const rows = [...new Map([...largest, ...oldest].map((row) => [key(row), row])).values()];
  return card('Lite topics that lag most', [
    table(
      'Lite topics',
      [
        column('Lite topic', ({liteTopic}) => clipped(liteTopic)),
        column('Broker', ({brokerName}) => brokerName),
        column('State', ({state}) => badge(...LITE_STATES[state])),
        numberColumn('Lag', 'lag'),
        numberColumn('Oldest open message', 'oldestMs', since),
      ],
      rows,
      {key, whenEmpty: empty('None', 'The group has consumed all of its lite topics.')},
    ),
    laggingTopics > rows.length &&
      h('div.pager', {}, muted(`The largest and the oldest of ${format.count(laggingTopics)}`)),
  ]);
}

function queuesAndMembers({queues, connections, lite}) {
  const queueName = ({brokerName, queueId}) => `${brokerName} / ${queueId < 0 ? 'lite topics' : queueId}`;
  const oldest = (queue) =>
    queue.lag === 0
      ? muted('–')
      : queue.popped
        ? format.duration(queue.oldestAgeMs)
        : link(
            messagePath({...queue, offset: queue.maxOffset - queue.lag}),
            format.duration(queue.oldestAgeMs),
          );
  const queuesOf = ({clientId}) =>
    queues
      .filter(({owner}) => owner === clientId)
      .map(({topic, brokerName, queueId}) => `${topic}/${brokerName}/${queueId}`)
      .join(', ');
  return [
    ...(lite ? [liteTopicsCard(lite)] : []),
    card(
      'Queues',
      h(
        'div.bounded',
        {},
        table(
          'Queues',
          [
            column('Topic', ({topic}) => topicLink(topic)),
            column('Queue', (queue) => h('span.nowrap', {}, queueName(queue))),
            numberColumn('Lag', 'lag'),
            minor(numberColumn('In flight', 'inFlight')),
            minor(column('Oldest open message', oldest, {numeric: true})),
            minor(column('Held by',
                         ({owner, popped}) => (popped ? muted('Any pop consumer') : clipped(owner)))),
          ],
          [...queues].sort((a, b) => a.topic.startsWith('%') - b.topic.startsWith('%')),
          {whenEmpty: empty('No queues', 'The group has not consumed anything yet.')},
        ),
      ),
    ),
    card(
      'Members',
      h(
        'div.bounded',
        {},
        table(
          'Members',
          [
            column('Client id', ({clientId}) => mono(clientId)),
            column('Address', ({address}) => h('span.nowrap', {}, address)),
            column('Client', ({language, version}) => h('span.nowrap', {}, `${language} ${version}`)),
            column('Queues', (member) => queuesOf(member) || muted('–')),
          ],
          connections,
          {whenEmpty: empty('No members', 'No consumer of this group has sent a heartbeat.')},
        ),
      ),
    ),
  ];
}

function inFlightCard(group) {
  const path = url`/groups/${group}/in-flight`;
  const release = {action: 'Release', done: 'The messages are available again', extension: true};
  const releaseOne = ({topic, brokerName, queueId, offset}) =>
    rowButton('Release', `message ${queueId}:${offset}`, {
      ...release,
      title: 'Release this message',
      needs: ['release', {group, topic}],
      request: () => ['POST', `${path}/release`, {topic, brokerName, queueId, offset}],
    });
  const render = (items) =>
    table(
      'Popped messages',
      [
        column('Message', (held) =>
          held.topic.startsWith('%LMQ%$')
            ? [...held.topic.split('$').slice(1), held.offset].join(' / ')
            : link(messagePath(held), `${held.topic} / ${held.queueId} / ${held.offset}`),
        ),
        column('Held by', ({clientId, holder}) => clipped(clientId ?? holder)),
        numberColumn('Popped', 'poppedMs', since),
        numberColumn('Redelivered', 'deadlineMs', since),
        actionColumn(releaseOne),
      ],
      items,
      {key: messagePath},
    );
  const none = empty('None', 'No consumer holds an unacknowledged message.');
  return card(
    'Oldest popped messages',
    cursorList((cursor) => get(path, {cursor, limit: 10}), render, none),
    changeButton(
      'Release many',
      {
        ...release,
        title: 'Release popped messages',
        needs: ['release', {group}],
        fields: [
          {
            name: 'olderThanSeconds',
            label: 'Popped at least this many seconds ago',
            type: 'number',
            min: 0,
            value: 60,
          },
          {name: 'holder', label: 'Held by', placeholder: 'Any client'},
        ],
        request: (values) => ['POST', `${path}/release`, {...values, limit: 1000}],
      },
      {style: 'small'},
    ),
  );
}

export function groupPage({group}) {
  const path = url`/groups/${group}`;
  const popped = h('div', {hidden: true}, inFlightCard(group));
  const details = (report) => {
    popped.hidden = !report.queues.some((queue) => queue.popped);
    return queuesAndMembers(report);
  };
  const [top, bottom] = liveInTwoParts(() => get(path), summary, details);
  return page(
    {title: group, parents: [['/groups', 'Consumer groups']], actions: groupActions(group)},
    top,
    card('Lag per queue', live(historyLoader(`${path}/history`), lagChart)),
    bottom,
    popped,
    quotaCard('group', group),
  );
}
