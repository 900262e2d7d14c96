// SPDX-License-Identifier: Apache-2.0
// The list of all quotas, and the card with the quota of a topic or group.
import {url} from '../api.js';
import {changeButton, rowButton} from '../change.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {pagedList} from '../lists.js';
import {live} from '../live.js';
import {ifPermitted} from '../permissions.js';
import {get} from '../router.js';
import {actionColumn, column, minor, numberColumn} from '../tables.js';
import {bar, card, empty, groupLink, muted, topicLink} from '../widgets.js';

const LIMITS = {
  sendMessages: 'Messages sent per second',
  sendBytes: 'Bytes sent per second',
  consumeMessages: 'Messages consumed per second',
  consumeBytes: 'Bytes consumed per second',
  connections: 'Connections',
};
const LIMITS_OF_KIND = {topic: /^(send|consume)/, group: /^consume/, user: /./, address: /^connections/};

function usageOf({limit, used, capacity}) {
  const show = limit.endsWith('Bytes') ? format.bytes : format.count;
  return `${show(used)} of ${show(capacity)}`;
}

function quotaChange(kind, name) {
  const path = url`/quotas/${kind}/${name}`;
  const fields = async () => {
    const {items} = await get(path);
    return Object.entries(LIMITS)
      .filter(([limit]) => LIMITS_OF_KIND[kind].test(limit))
      .map(([limit, label]) => ({
        name: limit,
        label,
        required: true,
        value: items.find((item) => item.limit === limit)?.capacity ?? 'unlimited',
        help: limit.endsWith('Bytes') ? 'Such as 500kB, 10MiB or unlimited' : 'Such as 500, 2k or unlimited',
      }));
  };
  return {
    title: `Quota of ${name}, on each broker`,
    needs: ['changeQuota'],
    action: 'Save',
    done: 'The quota is saved',
    extension: true,
    perCluster: ['topic', 'group'].includes(kind) ? {[kind]: name} : {},
    fields,
    request: (values) => ['PUT', path, values],
  };
}

export function quotasPage() {
  const subject = ({kind, name, inherited}) => [
    {topic: topicLink, group: groupLink}[kind]?.(name) ?? (name === '*' ? 'Default' : name),
    h('small', {}, kind, inherited && ', under the default'),
  ];
  return page(
    {title: 'Quotas', description: 'Each broker applies them on its own, and counts since it started.'},
    pagedList({
      label: 'Quotas',
      path: '/quotas',
      key: ({kind, name, limit, broker}) => `${kind} ${name} ${limit} ${broker}`,
      defaults: {sort: 'name'},
      whenEmpty: empty('No quotas', 'Set one on the page of a topic or group, or with mqadmin updateQuota.'),
      columns: [
        column('Applies to', subject, {sort: 'name'}),
        minor(column('Broker', ({broker}) => muted(broker))),
        column('Limit', (row) => [usageOf(row), h('small', {}, LIMITS[row.limit])]),
        minor(numberColumn('Delayed', 'delayed', format.count, {sort: 'delayed'})),
        numberColumn('Rejected', 'rejected', format.count, {sort: 'rejected'}),
        actionColumn(({kind, name}) => rowButton('Edit', `${kind} ${name}`, quotaChange(kind, name))),
      ],
    }),
  );
}

export function quotaCard(kind, name) {
  const render = ({items}) =>
    items.length === 0
      ? empty('No quota', `Nothing limits the traffic of this ${kind}.`)
      : h(
          'div.padded.stack',
          {},
          items.map((item) =>
            bar({
              label: LIMITS[item.limit],
              detail: item.broker,
              ratio: item.used / item.capacity,
              text: usageOf(item),
            }),
          ),
        );
  const element = card(
    'Quota',
    live(() => get(url`/quotas/${kind}/${name}`), render),
    changeButton('Edit quota', quotaChange(kind, name), {style: 'small'}),
  );
  return ifPermitted(['viewCluster'], element);
}
