// SPDX-License-Identifier: Apache-2.0
// The list of a parent's lite topics.
import {session, url} from '../api.js';
import {h} from '../dom.js';
import {form} from '../forms.js';
import {growingList} from '../lists.js';
import {get, navigate, query, updateQuery} from '../router.js';
import {column, numberColumn, table} from '../tables.js';
import {card, empty, liteTopicLink, liteTopicPath, since} from '../widgets.js';
import {sendButton} from './message.js';

function searchableList(topic) {
  const columns = [
    column('Lite topic', ({liteTopic}) => liteTopicLink(topic, liteTopic)),
    column('Replica group', ({brokerNames}) => brokerNames.join(', ')),
    numberColumn('Messages', 'messages'),
    numberColumn('Last write', 'lastWriteMs', since),
  ];
  const render = (items) =>
    h('div.bounded', {}, table('Lite topics', columns, items, {key: ({liteTopic}) => liteTopic}));
  const list = growingList(
    (cursor) => get(url`/topics/${topic}/lite-topics`, {prefix: query().prefix, cursor}),
    render,
    empty('No lite topics found', 'A lite topic is created by its first message.'),
  );
  const search = ({prefix}) => {
    updateQuery({prefix: prefix?.trim() || undefined});
    list.restart();
  };
  const field = {name: 'prefix', label: 'Name starts with', value: query().prefix, wide: true};
  return [form('form.toolbar', [field], search, h('button', {}, 'Search')), list];
}

/** Apache's brokers can still read a lite topic whose name the user knows. */
function openByName(topic) {
  return [
    empty("Apache's brokers cannot list lite topics", 'To see the messages of one, enter its name.'),
    form(
      'form.toolbar',
      [{name: 'name', label: 'Lite topic', required: true, wide: true}],
      ({name}) => navigate(liteTopicPath(topic, name.trim())),
      h('button', {}, 'Open'),
    ),
  ];
}

export function liteTopicsCard(topic) {
  return card(
    'Lite topics',
    session.extensions ? searchableList(topic) : openByName(topic),
    sendButton(topic, {}, {text: 'Send to a lite topic', lite: true, style: 'small'}),
  );
}
