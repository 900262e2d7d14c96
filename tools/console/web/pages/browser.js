// SPDX-License-Identifier: Apache-2.0
// The message browser of a topic or a lite topic. It reads without consuming.
import {queryString, url} from '../api.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {form} from '../forms.js';
import {page} from '../layout.js';
import {growingList} from '../lists.js';
import {live} from '../live.js';
import {get, navigate, pageSignal, query, visit} from '../router.js';
import {badge, card, empty, link, messagePath, muted} from '../widgets.js';
import {messageTable, sendButton} from './message.js';
import {topicFrame} from './topics.js';

const TAIL_LENGTH = 200;

function controls({liteTopic, ...state}) {
  const fields = [
    {
      name: 'start',
      label: 'Start',
      type: 'select',
      options: [
        ['newest', 'Newest first'],
        ['oldest', 'Oldest first'],
        ['time', 'From a time'],
        ['offset', 'From an offset'],
        ['tail', 'Live tail'],
      ],
    },
    {
      name: 'time',
      label: 'Time',
      type: 'datetime-local',
      required: true,
      when: ({start}) => start === 'time',
    },
    {
      name: 'offset',
      label: 'Offset',
      type: 'number',
      min: 0,
      required: true,
      when: ({start}) => start === 'offset',
    },
    {name: 'brokerName', label: 'Replica group', placeholder: 'All'},
    !liteTopic && {name: 'queueId', label: 'Queue', type: 'number', min: 0, placeholder: 'All'},
    {name: 'tag', label: 'Tags', placeholder: 'a || b'},
    {name: 'sql', label: 'SQL92 filter', placeholder: "amount > 100 AND region = 'eu'", wide: true},
    {name: 'body', label: 'Text in the body', wide: true},
  ].filter(Boolean);
  const shown = {...state, time: format.time(Number(state.time ?? Date.now() - 600000)).replace(' ', 'T')};
  const submit = (values) => navigate(location.pathname + queryString(values));
  return form(
    'form.toolbar',
    fields.map((one) => ({...one, value: shown[one.name]})),
    submit,
    h('button', {}, 'Show'),
  );
}

function tail(path, state) {
  const signal = pageSignal();
  let {cursor, skipped, messages = []} = visit().tail ?? {};
  const load = async () => {
    const from = cursor;
    let page = await get(path, {...state, cursor, limit: TAIL_LENGTH});
    let added = page.items.toReversed();
    let next = page.cursor;
    // If the topic is faster than the page, it jumps to the end, and reads backwards from there.
    const behind = page.more && page.warnings.length === 0;
    if (behind) {
      next = (await get(path, {...state, limit: 1})).cursor;
      page = await get(path, {...state, cursor: next, backwards: true, limit: TAIL_LENGTH});
      added = [...page.items, ...added];
    }
    if (from !== cursor) return page; // A concurrent refresh has already added these messages.
    const distinct = new Map([...added, ...messages].map((message) => [messagePath(message), message]));
    messages = [...distinct.values()].slice(0, TAIL_LENGTH);
    skipped ||= behind;
    cursor = next || undefined;
    if (!signal.aborted) visit().tail = {cursor, skipped, messages};
    return page;
  };
  return live(
    load,
    () => [
      h(
        'div.pager',
        {},
        badge('good', 'Live'),
        muted(skipped ? 'Messages arrive too fast to show them all' : 'New messages appear at the top'),
      ),
      messageTable(messages, empty('Waiting for messages'), {ofLiteTopic: state.liteTopic}),
    ],
    {intervalMs: 1000},
  );
}

function browserCard(topic, liteTopic) {
  const path = url`/topics/${topic}/messages`;
  const {start, time, offset, backwards, brokerName, queueId, tag, sql, body} = query();
  const selection = {start, time, offset, backwards, brokerName, queueId, tag, sql, body};
  const state = {...selection, liteTopic};
  const load = async (cursor) => {
    const page = await get(path, {...state, cursor});
    return {...page, cursor: page.more ? page.cursor : null};
  };
  const none = empty(
    'No messages',
    Object.values(selection).some(Boolean)
      ? 'Nothing matches this selection.'
      : `The ${liteTopic ? 'lite topic' : 'topic'} is empty.`,
  );
  const render = (items) => messageTable(items, null, {ofLiteTopic: liteTopic});
  const turned = location.pathname + queryString({...selection, backwards: backwards ? undefined : true});
  const turn =
    ['time', 'offset'].includes(start) &&
    h('div.pager', {}, link(turned, `${backwards ? 'Later' : 'Earlier'} messages from this ${start}`));
  const messages = start === 'tail' ? tail(path, state) : growingList(load, render, none);
  return card(null, [controls(state), turn, messages]);
}

export const browserPage = ({topic}) => topicFrame(topic, browserCard(topic));

export function liteTopicPage({topic, liteTopic}) {
  return page(
    {
      title: liteTopic,
      description: `A lite topic of ${topic}`,
      parents: [
        ['/topics', 'Topics'],
        [url`/topics/${topic}`, topic],
      ],
      actions: sendButton(topic, {liteTopic}, {lite: true, style: 'primary'}),
    },
    browserCard(topic, liteTopic),
  );
}
