// SPDX-License-Identifier: Apache-2.0
// A picture of the servers: NameServers and controllers above the replica groups.
import {h} from '../dom.js';
import * as format from '../format.js';
import {badge, brokerLink, muted} from '../widgets.js';

/** The tone and the name of each state. */
export const REPLICA_STATES = {
  healthy: ['good', 'Healthy'],
  unknown: ['warning', 'Unknown'],
  outOfSync: ['warning', 'Out of sync'],
  failing: ['bad', 'Writes fail'],
  disconnected: ['bad', 'Disconnected'],
  down: ['bad', 'Down'],
};

function node(tone, title, status, problem) {
  return h(
    `li.node.${tone}`,
    {},
    h('div.node-title', {}, title),
    h('div.node-status', {}, status),
    problem && h('small', {}, format.sentence(problem)),
  );
}

function nameServerNode({address, problem}) {
  return node(
    problem ? 'bad' : 'good',
    address,
    problem ? badge('bad', 'Unreachable') : muted('Up'),
    problem,
  );
}

function controllerNode({name, address, state, term, problem}) {
  const leader = state === 'leader';
  const trouble = problem && badge('bad', state === 'down' ? 'Unreachable' : 'Unhealthy');
  const role = trouble || (leader ? badge('info', 'Leader') : muted('Follower'));
  return node(
    problem ? 'bad' : 'good',
    address,
    [role, muted(name, leader && term !== null && ` · term ${term}`)],
    problem,
  );
}

function replicaNode({address, master, state, lagBytes, problem}) {
  const [tone, text] = REPLICA_STATES[state];
  const status = [
    master && badge('info', 'Master'),
    state === 'healthy' ? !master && badge(tone, 'In sync') : badge(tone, text),
    !master && state !== 'down' && lagBytes > 0 && muted(`${format.bytes(lagBytes)} behind`),
  ];
  return node(tone, brokerLink(address), status, problem);
}

function replicaGroup({name, cluster, epoch, readOnly, replicas}) {
  const masters = replicas.filter(({master}) => master);
  const slaves = replicas.filter(({master}) => !master);
  return h(
    'div.replica-group',
    {},
    h(
      'p',
      {},
      h('strong', {}, name),
      ' ',
      muted(cluster, epoch !== null && ` · epoch ${epoch}`),
      readOnly && [' ', badge('warning', 'Writes stopped')],
    ),
    h(
      'div.replicas',
      {},
      h(
        'ul',
        {},
        masters.length > 0 ? masters.map(replicaNode) : node('bad', 'No master', muted('Sends fail')),
      ),
      slaves.length > 0 && h('ul.slaves', {}, slaves.map(replicaNode)),
    ),
  );
}

export function topology({nameServers, controllers, replicaGroups}) {
  const tier = (title, content) => h('div.tier', {}, h('h3', {}, title), content);
  return h(
    'div.topology',
    {},
    tier('NameServers', h('ul.nodes', {}, nameServers.map(nameServerNode))),
    controllers.length > 0 && tier('Controllers', h('ul.nodes', {}, controllers.map(controllerNode))),
    tier(
      'Replica groups',
      h(
        'div.nodes',
        {},
        replicaGroups.length > 0 ? replicaGroups.map(replicaGroup) : muted('No broker is registered'),
      ),
    ),
  );
}
