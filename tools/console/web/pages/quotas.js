// SPDX-License-Identifier: Apache-2.0
// The card with the quota of a topic or a group.
import {url} from '../api.js';
import {changeButton} from '../change.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {live} from '../live.js';
import {ifPermitted} from '../permissions.js';
import {get} from '../router.js';
import {bar, card, empty} from '../widgets.js';

const LIMITS = {
  sendMessages: 'Messages sent per second',
  sendBytes: 'Bytes sent per second',
  consumeMessages: 'Messages consumed per second',
  consumeBytes: 'Bytes consumed per second',
};

export function quotaCard(kind, name) {
  const path = url`/quotas/${kind}/${name}`;
  const fields = async () => {
    const {items} = await get(path);
    return Object.entries(LIMITS)
      .filter(([limit]) => kind === 'topic' || limit.startsWith('consume'))
      .map(([limit, label]) => ({
        name: limit,
        label,
        required: true,
        value: items.find((item) => item.limit === limit)?.capacity ?? 'unlimited',
        help: limit.endsWith('Bytes') ? 'Such as 500kB, 10MiB or unlimited' : 'Such as 500, 2k or unlimited',
      }));
  };
  const render = ({items}) =>
    items.length === 0
      ? empty('No quota', `Nothing limits the traffic of this ${kind}.`)
      : h(
          'div.padded.stack',
          {},
          items.map(({broker, limit, used, capacity}) => {
            const show = limit.endsWith('Bytes') ? format.bytes : format.count;
            return bar({
              label: LIMITS[limit],
              detail: broker,
              ratio: used / capacity,
              text: `${show(used)} of ${show(capacity)}`,
            });
          }),
        );
  const element = card(
    'Quota',
    live(() => get(path), render),
    changeButton(
      'Edit quota',
      {
        title: `Quota of ${name}, on each broker`,
        needs: ['changeQuota'],
        action: 'Save',
        done: 'The quota is saved',
        extension: true,
        perCluster: {[kind]: name},
        fields,
        request: (values) => ['PUT', path, values],
      },
      {style: 'small'},
    ),
  );
  return ifPermitted(['viewCluster'], element);
}
