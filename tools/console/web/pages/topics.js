// SPDX-License-Identifier: Apache-2.0
import {request, url} from '../api.js';
import {changeButton} from '../change.js';
import {historyLoader, timeChart} from '../chart.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {attributeChanges, attributeValues, changedValues} from '../forms.js';
import {page} from '../layout.js';
import {pagedList} from '../lists.js';
import {live, liveInTwoParts, once} from '../live.js';
import {ifPermitted, isPermitted} from '../permissions.js';
import {get, navigate} from '../router.js';
import {column, minor, numberColumn, table} from '../tables.js';
import {card, empty, facts, groupLink, link, mono, notice, since, statistics, topicLink} from '../widgets.js';
import {liteTopicsCard} from './lite_topics.js';
import {sendButton} from './message.js';
import {quotaCard} from './quotas.js';

const PERMISSIONS = [
  [6, 'Read and write'],
  [4, 'Read only'],
  [2, 'Write only'],
  [0, 'No access'],
];
const ATTRIBUTES = {
  retention: 'reserve.time',
  dedup: 'dedup.window',
  messageType: 'message.type',
  expiration: 'lite.topic.expiration',
};
const MESSAGE_TYPES = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY', 'LITE', 'MIXED', 'UNSPECIFIED'];

function topicFields(current) {
  const keep = !PERMISSIONS.some(([perm]) => perm === current.perm);
  return [
    {name: 'queues', label: 'Queues per broker', type: 'number', min: 1, required: true},
    {
      name: 'perm',
      label: 'Permission',
      type: 'select',
      options: keep ? [['', 'Unchanged'], ...PERMISSIONS] : PERMISSIONS,
    },
    {
      name: 'retention',
      label: 'Retention in hours',
      type: 'number',
      min: -1,
      help: "Empty uses the broker's setting",
    },
    {
      name: 'dedup',
      label: 'Deduplication window in seconds',
      type: 'number',
      min: 0,
      help: 'A send that repeats a message id within this time is not stored again',
    },
    {
      name: 'messageType',
      label: 'Message type',
      type: 'select',
      options: [['', 'Not set'], ...MESSAGE_TYPES],
    },
    {
      name: 'expiration',
      label: 'Idle minutes before a lite topic expires',
      type: 'number',
      min: -1,
      help: 'Empty means never',
      when: ({messageType}) => messageType === 'LITE',
    },
    {name: 'order', label: 'Ordered topic', type: 'checkbox'},
  ].map((description) => ({...description, value: current[description.name]}));
}

/** Sends only what differs, because the other settings can vary between brokers. */
function topicParameters(values, before) {
  const {queues, perm, order} = changedValues(values, before);
  const attributes = attributeChanges(ATTRIBUTES, values, before);
  return {queues, perm: perm && Number(perm), order, attributes};
}

/** A topic appears in the routes shortly after its brokers have created it. */
async function openWhenRouted(name) {
  for (let attempt = 0; attempt < 10; attempt++) {
    const listed = await request('GET', '/topics', {q: name, kind: 'all', limit: 500}).catch(() => null);
    if (!listed || listed.items.some((topic) => topic.name === name)) break;
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
  navigate(url`/topics/${name}`);
}

export function topicsPage() {
  const create = changeButton(
    'Create topic',
    {
      title: 'Create a topic',
      needs: ['changeTopic'],
      action: 'Create',
      done: 'The topic is created',
      perCluster: {},
      fields: [{name: 'name', label: 'Name', required: true}, ...topicFields({queues: 8, perm: 6})],
      request: (values) => [
        'PUT',
        url`/topics/${values.name}`,
        {...topicParameters(values, {perm: 6, order: false}), onlyCreate: true},
      ],
      after: ({name}) => openWhenRouted(name),
    },
    {style: 'primary'},
  );
  return page(
    {title: 'Topics', actions: create},
    pagedList({
      label: 'Topics',
      path: '/topics',
      linkTo: topicLink,
      namesFirst: true,
      key: ({name}) => name,
      defaults: {sort: 'name'},
      filters: [
        {
          name: 'kind',
          label: 'Kind',
          type: 'select',
          options: [
            ['application', 'Application topics'],
            ['retry', 'Retry topics'],
            ['deadLetter', 'Dead-letter topics'],
            ['system', 'System topics'],
            ['all', 'All'],
          ],
        },
      ],
      whenEmpty: empty('No topics yet', 'Create one here, or let a producer send its first message.'),
      columns: [
        column('Topic', ({name}) => topicLink(name), {sort: 'name'}),
        minor(numberColumn('Queues', 'queues', format.count, {sort: 'queues'})),
        minor(numberColumn('Messages', 'messages', format.count, {sort: 'messages'})),
        numberColumn('Size', 'storedBytes', format.bytes, {sort: 'storedBytes'}),
        numberColumn('Lag', 'lag', format.count, {sort: 'lag'}),
        minor(numberColumn('In per second', 'inPerSecond', format.rate, {sort: 'inPerSecond'})),
        minor(numberColumn('Last write', 'lastWriteMs', since, {sort: 'lastWriteMs'})),
      ],
    }),
  );
}

function topicActions(topic) {
  const path = url`/topics/${topic}`;
  let before;
  const fields = async () => {
    const [{writeQueues, perm, order, attributes}] = (await get(path)).brokers;
    before = {queues: writeQueues, perm, order, ...attributeValues(ATTRIBUTES, attributes)};
    return topicFields(before);
  };
  return [
    sendButton(topic),
    changeButton('Edit', {
      title: `Edit ${topic}`,
      needs: ['changeTopic', {topic}],
      action: 'Save',
      done: 'The topic is saved',
      perCluster: {topic},
      fields,
      request: (values) => ['PUT', path, topicParameters(values, before)],
    }),
    changeButton('Purge', {
      title: `Purge ${topic}`,
      needs: ['purgeTopic', {topic}],
      action: 'Purge',
      done: 'The topic is purged',
      perCluster: {topic},
      danger: true,
      extension: true,
      request: () => ['POST', `${path}/purge`],
    }),
    changeButton('Delete', {
      title: `Delete ${topic}`,
      needs: ['deleteTopic', {topic}],
      action: 'Delete',
      done: 'The topic is deleted',
      perCluster: {topic},
      danger: true,
      request: () => ['DELETE', path],
      after: () => navigate('/topics'),
    }),
  ];
}

export function topicFrame(topic, ...content) {
  const path = url`/topics/${topic}`;
  return page(
    {
      title: topic,
      parents: [['/topics', 'Topics']],
      actions: topicActions(topic),
      tabs: [
        [path, 'Summary'],
        [`${path}/messages`, 'Messages', ['browse', {topic}]],
      ],
    },
    content,
  );
}

function brokerSettings({brokerName, readQueues, writeQueues, perm, order, retentionHours, attributes}) {
  return facts([
    ['Replica group', brokerName],
    ['Queues', readQueues === writeQueues ? writeQueues : `${writeQueues} writable, ${readQueues} readable`],
    ['Permission', PERMISSIONS.find(([bits]) => bits === (perm & 6))[1]],
    ['Retention', retentionHours === null ? "The broker's setting" : format.plural(retentionHours, 'hour')],
    ['Ordered', order ? 'Yes' : 'No'],
    ...Object.entries(attributes)
      .filter(([name]) => name !== ATTRIBUTES.retention)
      .map(([name, value]) => [mono(name), value]),
  ]);
}

const stored = ({minOffset, maxOffset}) => maxOffset - minOffset;

function rejectionNotice(quotas) {
  return notice(
    'warning',
    'Sends to this topic are being rejected',
    quotas.map((quota) => h('p', {}, `In the last minute by ${quota}.`)),
    h('p', {}, link('/quotas', 'All quotas')),
  );
}

function topicMetrics({inPerSecond, storedBytes, brokers, queues, groups, rejectedBy}) {
  const sum = (rows, value) => rows.reduce((total, row) => total + value(row), 0);
  const archivedBytes = sum(brokers, ({archived}) => archived?.bytes ?? 0);
  const outIsKnown = groups.every(({outPerSecond}) => outPerSecond !== null);
  return [
    rejectedBy.length > 0 && rejectionNotice(rejectedBy),
    statistics([
      ['In per second', format.rate(inPerSecond)],
      ['Out per second', format.rate(outIsKnown ? sum(groups, (group) => group.outPerSecond) : null)],
      ['Stored messages', format.count(sum(queues, stored))],
      [archivedBytes ? 'Local size' : 'Size', format.bytes(storedBytes), 'Estimated, for one copy'],
      archivedBytes
        ? ['Archived', format.bytes(archivedBytes), 'After compression']
        : ['Queues', format.count(queues.length)],
    ]),
  ];
}

function trafficChart({samples}) {
  const series = [{label: 'In', value: ({inPerSecond}) => inPerSecond}];
  if (samples.some(({outPerSecond}) => outPerSecond !== null))
    series.push({label: 'Out', value: ({outPerSecond}) => outPerSecond});
  return timeChart('Messages per second', {samples, unit: 'per second', series});
}

function topicDetails({name, brokers, queues, groups}) {
  const browse = ({brokerName, queueId}) =>
    link(
      url`/topics/${name}/messages?brokerName=${brokerName}&queueId=${queueId}`,
      `${brokerName} / ${queueId}`,
    );
  return [
    h(
      'div.grid.two',
      {},
      card(
        'Consumer groups',
        table(
          'Consumer groups',
          [
            column('Group', (group) => groupLink(group.name)),
            numberColumn('Out per second', 'outPerSecond', format.rate),
            numberColumn('Lag', 'lag', (lag) => (lag === null ? 'Unknown' : format.count(lag))),
          ],
          groups,
          {whenEmpty: empty('No consumers', 'No group has committed an offset in this topic.')},
        ),
      ),
      card('Settings', brokers.map(brokerSettings)),
    ),
    card(
      'Queues',
      h(
        'div.bounded',
        {},
        table(
          'Queues',
          [
            column('Queue', browse),
            column('Messages', (queue) => format.count(stored(queue)), {numeric: true}),
            numberColumn('First offset', 'minOffset'),
            numberColumn('Next offset', 'maxOffset'),
            numberColumn('Last write', 'lastWriteMs', since),
          ],
          queues,
        ),
      ),
    ),
  ];
}

export function topicPage({topic}) {
  const producers = once(
    // A denied read would appear in the audit log.
    async () =>
      (await isPermitted(['browse', {topic}])) ? get(url`/topics/${topic}/producers`) : {items: []},
    ({items, scanned}) =>
      table(
        'Producers',
        [
          column('Address', ({address}) => mono(address)),
          numberColumn(`Of the last ${format.plural(scanned, 'message')}`, 'messages'),
          numberColumn('Last send', 'lastSendMs', format.time),
        ],
        items,
        {whenEmpty: empty('No producers', 'The topic has no messages.')},
      ),
  );
  // The card is created only once, so that a refresh keeps the pages that it has loaded.
  const liteTopics = h('div', {hidden: true});
  const load = async () => {
    const details = await get(url`/topics/${topic}`);
    liteTopics.hidden = !details.brokers.some((one) => one.attributes[ATTRIBUTES.messageType] === 'LITE');
    if (!liteTopics.hidden && !liteTopics.hasChildNodes()) liteTopics.append(liteTopicsCard(topic));
    return details;
  };
  const [top, bottom] = liveInTwoParts(load, topicMetrics, topicDetails);
  return topicFrame(
    topic,
    top,
    liteTopics,
    card('Messages/s', live(historyLoader(url`/topics/${topic}/history`), trafficChart)),
    bottom,
    h(
      'div.grid.two',
      {},
      ifPermitted(['browse', {topic}], card('Recent producers', producers)),
      quotaCard('topic', topic),
    ),
  );
}
