// SPDX-License-Identifier: Apache-2.0
import {ApiError, session, url} from '../api.js';
import {changeButton, rowButton} from '../change.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {pagedList} from '../lists.js';
import {live} from '../live.js';
import {get} from '../router.js';
import {actionColumn, column, minor, numberColumn, table} from '../tables.js';
import {
  badge,
  brokerLink,
  card,
  clipped,
  empty,
  facts,
  groupLink,
  mono,
  muted,
  notice,
  since,
  statistics,
  topicLink,
} from '../widgets.js';
import {REPLICA_STATES} from './topology.js';

const ROLES = {master: ['info', 'Master'], slave: ['plain', 'Slave']};
const roleCell = ({role}) => (role ? badge(...ROLES[role]) : muted('–'));
const stateCell = ({state, problem, readOnly}) => [
  badge(...REPLICA_STATES[state]),
  readOnly && [' ', badge('warning', 'Writes stopped')],
  problem && h('small', {}, format.sentence(problem)),
];

export function brokersPage() {
  return page(
    {title: 'Brokers'},
    pagedList({
      label: 'Brokers',
      path: '/brokers',
      key: ({address, brokerName}) => `${brokerName} ${address}`,
      defaults: {sort: 'brokerName'},
      whenEmpty: empty(
        'No broker is registered',
        'Start one with mqbroker -n and the address of a NameServer.',
      ),
      columns: [
        column('Address', ({address}) => brokerLink(address), {sort: 'address'}),
        minor(
          column('Replica group', ({brokerName, cluster}) => [brokerName, ' ', muted(cluster)], {
            sort: 'brokerName',
          }),
        ),
        column('Role', roleCell, {sort: 'role'}),
        column('State', stateCell, {sort: 'state'}),
        minor(numberColumn('In per second', 'inPerSecond', format.rate, {sort: 'inPerSecond'})),
        minor(numberColumn('Out per second', 'outPerSecond', format.rate, {sort: 'outPerSecond'})),
        minor(numberColumn('Disk', 'diskUsedRatio', format.percent, {sort: 'diskUsedRatio'})),
        minor(numberColumn('Started', 'startedMs', since, {sort: 'startedMs'})),
      ],
    }),
  );
}

function drainDetails({remaining, obstacles, safeToStop, steps}) {
  return [
    safeToStop !== undefined && [
      safeToStop
        ? notice('good', 'The replica group is safe to stop')
        : notice(
            'warning',
            'The replica group is not safe to stop yet',
            h('p', {}, 'Drain it again to check.'),
          ),
      steps.map((step) => h('p', {}, step)),
    ],
    obstacles.map((obstacle) => h('p', {}, format.sentence(obstacle))),
    remaining.length > 0 &&
      h(
        'div.card.bounded',
        {},
        table(
          'What remains',
          [
            column('What remains', ({kind, blocks}) => [kind, !blocks && muted(' (does not block)')]),
            column('Topic', ({topic}) => clipped(topic)),
            column('Group', ({group}) => clipped(group)),
            numberColumn('Messages', 'messages'),
          ],
          remaining,
        ),
      ),
  ];
}

async function replicasOf(address) {
  const own = (await get('/brokers', {q: address, limit: 500})).items.find(
    (broker) => broker.address === address,
  );
  if (!own) throw new ApiError(404, {error: `The cluster has no broker at ${address}`});
  const {items, warnings} = await get('/brokers', {q: own.brokerName, limit: 500});
  return {own, replicas: items.filter(({brokerName}) => brokerName === own.brokerName), warnings};
}

function replicaGroupActions({own, replicas}) {
  if (!own) return null;
  if (!own.role || own.state === 'down') return badge(...REPLICA_STATES[own.state]);
  const slaves = replicas.filter(({role, state}) => role === 'slave' && state === 'healthy');
  const name = own.brokerName;
  const path = url`/replica-groups/${name}`;
  return h(
    'div.actions',
    {},
    own.state !== 'healthy' && badge(...REPLICA_STATES[own.state]),
    badge(
      own.role === 'master' ? 'info' : 'plain',
      `${own.role === 'master' ? 'Master' : 'Slave'} of ${name}`,
    ),
    changeButton(
      'Hand over',
      {
        title: `Hand over the master role of ${name}`,
        needs: ['changeBroker', {cluster: own.cluster}],
        action: 'Hand over',
        done: 'The master has changed',
        fields: [
          {
            name: 'broker',
            label: 'New master',
            type: 'select',
            options: slaves.map(({address}) => address),
            value: own.address,
          },
        ],
        request: (values) => ['POST', `${path}/hand-over`, values],
      },
      {disabled: slaves.length === 0},
    ),
    changeButton('Drain', {
      title: `Drain ${name}`,
      needs: ['changeBroker', {cluster: own.cluster}],
      action: 'Drain',
      done: 'The replica group accepts no more messages',
      danger: true,
      extension: true,
      details: drainDetails,
      fields: [{name: 'wait', label: 'Keep checking until it is safe to stop', type: 'checkbox'}],
      request: (values) => ['POST', `${path}/drain`, values],
    }),
    changeButton('Resume writes', {
      title: `Resume writes to ${name}`,
      needs: ['changeBroker', {cluster: own.cluster}],
      action: 'Resume',
      extension: true,
      done: 'The replica group accepts messages again',
      request: () => ['DELETE', `${path}/drain`],
    }),
  );
}

function brokerFrame(broker, content) {
  const path = url`/brokers/${broker}`;
  // The content reports errors and warnings.
  const load = async () => ({...(await replicasOf(broker).catch(() => ({}))), warnings: []});
  const actions = live(load, replicaGroupActions);
  return page(
    {
      title: broker,
      parents: [['/brokers', 'Brokers']],
      actions,
      tabs: [
        [path, 'Status'],
        [`${path}/configuration`, 'Configuration'],
        [`${path}/connections`, 'Connections'],
      ],
    },
    content,
  );
}

const ARCHIVE_STATES = {
  waitingForFormatLevel: ['warning', 'Waiting for format level 2'],
  starting: ['info', 'Starting'],
  on: ['good', 'On'],
  paused: ['warning', 'Paused'],
  noUrl: ['warning', 'This broker has no tieredStoreUrl'],
};

function archiveCards({state, bytes, lagBytes, lagMs, gapBytes, lastGapMs, errors, topics, topicCount}) {
  const errorFact = ({operation, count, current}) => [
    format.plural(count, `${operation} error`),
    current ? [badge('warning', 'Failing'), ' ', current] : 'Resolved',
  ];
  return h(
    'div.grid.two',
    {},
    card(
      'Tiered storage',
      facts([
        ['State', badge(...ARCHIVE_STATES[state])],
        ['Size', `${format.bytes(bytes)} in ${format.plural(topicCount, 'topic')}`],
        ['Upload lag', lagBytes ? `${format.bytes(lagBytes)}, ${format.duration(lagMs)}` : 'None'],
        ['Gaps', gapBytes ? `${format.bytes(gapBytes)}, last at ${format.time(lastGapMs)}` : 'None'],
        ...errors.map(errorFact),
      ]),
    ),
    card(
      'Largest archived topics',
      table(
        'Archived topics',
        [
          column('Topic', ({topic}) => topicLink(topic)),
          numberColumn('Messages', 'messages'),
          numberColumn('Size', 'bytes', format.bytes),
          numberColumn('Oldest', 'oldestMessageMs', since),
        ],
        topics,
        {whenEmpty: empty('Nothing is archived', 'A segment is uploaded when it is full.')},
      ),
    ),
  );
}

async function loadStatus(broker) {
  const data = await replicasOf(broker);
  // Only a broker that responds has a version.
  if (!data.own.version) return data;
  const warnings = [...data.warnings];
  const optional = (path) => get(path).catch((error) => void warnings.push(error.message));
  const [archive, drain] = await Promise.all([
    optional(url`/brokers/${broker}/archive`),
    data.own.readOnly && session.extensions && optional(url`/replica-groups/${data.own.brokerName}/drain`),
  ]);
  return {...data, archive, drain, warnings};
}

/** Only a drain can tell that no producer still sends, because it waits. */
function writesStopped(drain) {
  const blocked = drain && (drain.obstacles.length > 0 || drain.remaining.some(({blocks}) => blocks));
  const verdict = !drain
    ? 'It is unknown what the replica group still holds.'
    : blocked
      ? 'The replica group is not safe to stop yet.'
      : 'No consumer is waiting for its messages. Drain it to check that it is safe to stop.';
  return [notice('warning', 'Writes stopped', h('p', {}, verdict)), drain && drainDetails(drain)];
}

function status({own, replicas, archive, drain}) {
  const tiered = archive && archive.state !== 'off';
  const behind = ({role, lagBytes}) => format.bytes(role === 'slave' ? lagBytes : null);
  return [
    notice(...REPLICA_STATES[own.state], own.problem && h('p', {}, format.sentence(own.problem))),
    own.readOnly && writesStopped(drain),
    statistics([
      ['In per second', format.rate(own.inPerSecond)],
      ['Out per second', format.rate(own.outPerSecond)],
      ['Disk used', format.percent(own.diskUsedRatio)],
      ['Started', since(own.startedMs)],
    ]),
    card(
      `Replicas of ${own.brokerName}`,
      table(
        'Replicas',
        [
          column('Address', ({address}) => brokerLink(address)),
          column('Role', roleCell),
          column('State', stateCell),
          column('Behind the master', behind, {numeric: true}),
        ],
        replicas,
      ),
    ),
    tiered && archiveCards(archive),
    own.version &&
      card(
        'Details',
        facts([
          ['Cluster', own.cluster],
          ['Broker id', own.brokerId],
          own.release && ['OrbitMQ release', own.release],
          ['Protocol version', own.version],
          [tiered ? 'Oldest local message' : 'Oldest message', format.time(own.oldestMessageMs)],
        ]),
      ),
  ];
}

export function brokerPage({broker}) {
  return brokerFrame(
    broker,
    live(() => loadStatus(broker), status),
  );
}

export function settingsPage({broker}) {
  const path = url`/brokers/${broker}/settings`;
  const edit = ({key, value, description, reloadable}) =>
    reloadable === false
      ? muted('Needs a restart')
      : rowButton('Edit', key, {
          title: `Change ${key}`,
          needs: ['changeBroker'],
          action: 'Save',
          done: 'The setting is changed',
          fields: [{name: 'value', label: 'Value', value, help: description}],
          request: (values) => ['PUT', path + url`/${key}`, {value: values.value ?? ''}],
        });
  const shown = (text) => (text === '' ? muted('empty') : mono(text));
  return brokerFrame(
    broker,
    pagedList({
      label: 'Configuration',
      path,
      key: ({key}) => key,
      defaults: {sort: 'key'},
      intervalMs: 0,
      filters: [{name: 'changed', label: 'Only changed values', type: 'checkbox'}],
      whenEmpty: empty('No changed values'),
      columns: [
        column(
          'Setting',
          ({key, description}) => [h('strong', {}, key), description && h('small', {}, description)],
          {sort: 'key'},
        ),
        column('Value', (setting) =>
          h(
            'div.setting',
            {},
            shown(setting.value),
            setting.changed && [
              ' ',
              badge('info', 'Changed'),
              h('small', {}, 'Default: ', shown(setting.default)),
            ],
          ),
        ),
        actionColumn(edit),
      ],
    }),
  );
}

export function connectionsPage({broker}) {
  return brokerFrame(
    broker,
    pagedList({
      label: 'Connections',
      path: url`/brokers/${broker}/connections`,
      defaults: {sort: 'group'},
      whenEmpty: empty('No clients', 'No producer or consumer has sent a heartbeat to this broker.'),
      columns: [
        column('Group', ({role, group}) => (role === 'consumer' ? groupLink(group) : clipped(group)), {
          sort: 'group',
        }),
        column('Role', ({role}) => badge('plain', role === 'consumer' ? 'Consumer' : 'Producer'), {
          sort: 'role',
        }),
        column('Client id', ({clientId}) => h('code.clipped.long', {title: clientId}, clientId), {
          sort: 'clientId',
        }),
        column('Address', ({address}) => h('span.nowrap', {}, address), {sort: 'address'}),
        column('Client', ({language, version}) => h('span.nowrap', {}, `${language} ${version}`)),
      ],
    }),
  );
}
