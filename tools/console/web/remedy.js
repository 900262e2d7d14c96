// SPDX-License-Identifier: Apache-2.0
// Shows a remedy of mqadmin doctor or why, with links to what it recommends.
import {queryString, session, url} from './api.js';
import {h} from './dom.js';
import {ifPermitted} from './permissions.js';
import {link} from './widgets.js';

const view = (text, href, needs) => ifPermitted([needs], link(href, text));
/** Opens the dialog of the button with this text. */
const change = (text, path, needs, values) =>
  !session.readOnly && ifPermitted(needs, link(path + queryString({change: text, ...values}), text));
const setting = (broker, key) =>
  broker &&
  !session.readOnly &&
  view(`Change ${key}`, url`/brokers/${broker}/configuration?q=${key}`, 'changeBroker');
const replicas = ({b}, {brokerName = b}) =>
  view('Show the replicas', `/brokers${queryString({q: brokerName})}`, 'viewCluster');
const topic = ({t}) =>
  t ? change('Edit', url`/topics/${t}`, ['changeTopic', {topic: t}]) : view('Show the topics', '/topics');

/** The counterpart of each mqadmin command, given its options and the subject of the remedy. */
const COMMANDS = {
  createAcl: () => change('Add entry', '/security/acls', ['manageUsers']),
  deadLetters: ({g}) => view('Show the dead letters', url`/dead-letters/${g}`),
  doctor: () => view('Show the health of the cluster', '/', 'viewCluster'),
  drainBroker: (options, {broker}) =>
    broker &&
    change('undo' in options ? 'Resume writes' : 'Drain', url`/brokers/${broker}`, ['changeBroker']),
  getSyncStateSet: replicas,
  haStatus: replicas,
  inFlight: (_, {group}) => change('Release many', url`/groups/${group}`, ['release', {group}]),
  listUser: () => view('Show the users', '/security', 'manageUsers'),
  printMsg: ({t}) => view('Show the messages', url`/topics/${t}/messages`),
  skipAccumulatedMessage: ({g, t}) =>
    change('Reset offsets', url`/groups/${g}`, ['resetOffsets', {group: g}], {topic: t, to: 'newest'}),
  timers: () => view('Show the timers', '/timers', 'viewCluster'),
  transactions: () => view('Show the transactions', '/transactions', 'viewCluster'),
  updateBrokerConfig: ({b, k}) => setting(b, k),
  updateSubGroup: (_, {group}) => change('Edit', url`/groups/${group}`, ['changeGroup', {group}]),
  updateTopic: topic,
  updateTopicPerm: topic,
  why: (_, {group}) => view('Diagnose the group', url`/groups/${group}`),
};

const OPTION = / --?([\w-]+)(?: ([^-\s][^\s;,)]*))?/g;
const COMMAND = new RegExp(`mqadmin (\\w+)((?:${OPTION.source})*)`, 'g');
const SETTING = /\b(?:lower|raise) ([a-z]+[A-Z]\w+)/g;

/** `subject` has the consumer group, or the brokerName and the address of the broker, that it is about. */
export function remedy(text, subject) {
  const unquoted = (word) => word?.replace(/^'(.*)'$/, '$1');
  const optionsOf = (words) =>
    Object.fromEntries([...words.matchAll(OPTION)].map(([, name, value]) => [name, unquoted(value)]));
  const links = [
    ...[...text.matchAll(COMMAND)]
      .filter(([, name]) => Object.hasOwn(COMMANDS, name))
      .map(([, name, words]) => COMMANDS[name](optionsOf(words), subject)),
    ...[...text.matchAll(SETTING)]
      .filter(([, key]) => !text.includes(`-k ${key}`))
      .map(([, key]) => setting(subject.broker, key)),
  ].filter(Boolean);
  return [h('p', {}, h('strong', {}, 'Remedy: '), text), links.length > 0 && h('p.links', {}, links)];
}
