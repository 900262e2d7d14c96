// SPDX-License-Identifier: Apache-2.0
// Finds, shows and sends single messages.
import {ApiError, queryString, url} from '../api.js';
import {changeButton} from '../change.js';
import {h, replace} from '../dom.js';
import * as format from '../format.js';
import {form} from '../forms.js';
import {page} from '../layout.js';
import {live, once} from '../live.js';
import {get, navigate, query} from '../router.js';
import {column, minor, numberColumn, table} from '../tables.js';
import {
  badge,
  card,
  clipped,
  empty,
  errorNotice,
  facts,
  groupLink,
  link,
  liteTopicLink,
  loading,
  messagePath,
  mono,
  muted,
  topicLink,
} from '../widgets.js';
import {bodyCard, decodeBase64, expandableBody, strictText} from './body.js';
import {discardButton, PREFIX, resendButton} from './dead_letters.js';

const STATES = {
  waiting: ['plain', 'Waiting', 'The group has not fetched it yet'],
  inFlight: ['info', 'In flight', 'Delivered, but not committed yet'],
  committed: ['good', 'Committed', 'Consumed, filtered out, or sent back for a retry'],
  deadLetter: ['bad', 'Dead letter', 'Moved to the dead-letter queue'],
  unknown: ['warning', 'Unknown', "The broker did not report the group's offset"],
};

const bodySummary = ({bodyStart, compressed}) =>
  bodyStart === null ? muted(compressed ? 'Compressed' : 'Binary') : h('code.clipped.long', {}, bodyStart);

/** With `ofLiteTopic`, the offsets are those in the lite topic instead of those in the parent's queues. */
export function messageTable(messages, whenEmpty, {ofLiteTopic, withTopic} = {}) {
  const liteLink = ({topic, liteTopic}) => (liteTopic ? liteTopicLink(topic, liteTopic) : muted('–'));
  return table(
    'Messages',
    [
      column('Stored', (message) =>
        link(messagePath(message), h('span.timestamp', {}, format.preciseTime(message.storeTimestamp))),
      ),
      withTopic && column('Topic', ({topic}) => topicLink(topic)),
      minor(
        ofLiteTopic
          ? column('Replica group', ({brokerName}) => h('span.nowrap', {}, brokerName))
          : column('Queue', ({brokerName, queueId}) => h('span.nowrap', {}, `${brokerName} / ${queueId}`)),
      ),
      minor(numberColumn('Offset', ofLiteTopic ? 'liteOffset' : 'queueOffset')),
      !ofLiteTopic && messages.some(({liteTopic}) => liteTopic) && minor(column('Lite topic', liteLink)),
      minor(column('Tag', ({tag}) => clipped(tag))),
      minor(column('Keys', ({keys}) => clipped(keys))),
      column('Body', (message) => expandableBody(message, bodySummary(message))),
      minor(numberColumn('Size', 'bodyBytes', format.bytes)),
    ],
    messages,
    {whenEmpty, key: messagePath},
  );
}

function parseProperties(text = '{}') {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new ApiError(400, {error: `The properties are not JSON: ${error.message}`});
  }
}

function sentMessage(topic) {
  return ({id}) => h('p', {}, 'Its id is ', link(url`/search?topic=${topic}&q=${id}`, mono(id)));
}

/** With `lite`, the message goes to a lite topic of `topic`. */
export function sendButton(
  topic,
  draft = {},
  {text = 'Send a message', lite, ...options} = {style: 'primary'},
) {
  const fields = [
    lite && {name: 'liteTopic', label: 'Lite topic', required: true, help: 'Its first message creates it'},
    {name: 'body', label: 'Body', type: 'textarea', required: true},
    {name: 'base64', label: 'The body is in Base64', type: 'checkbox'},
    {name: 'tag', label: 'Tag'},
    {name: 'keys', label: 'Keys', help: 'Separated by spaces'},
    {name: 'properties', label: 'Properties', type: 'textarea', min: 2, placeholder: '{"region": "eu"}'},
    !lite && {name: 'delay', label: 'Delay in seconds', type: 'number', min: 1},
  ].filter(Boolean);
  return changeButton(
    text,
    {
      title: `Send a message to ${topic}`,
      needs: ['send', {topic}],
      action: 'Send',
      done: 'The message is sent',
      outcome: sentMessage(topic),
      fields: fields.map((one) => ({...one, value: draft[one.name]})),
      request: ({properties, delay, ...values}) => [
        'POST',
        url`/topics/${topic}/messages`,
        {...values, properties: parseProperties(properties), delayMs: delay && delay * 1000},
      ],
    },
    options,
  );
}

function messageActions(message) {
  if (message.topic.startsWith(PREFIX)) {
    const group = message.topic.slice(PREFIX.length);
    const options = {group, selection: () => ({ids: [message.offsetMsgId]})};
    return [discardButton('Discard', options), resendButton('Resend', options)];
  }
  if (message.compressed || message.topic.startsWith('%RETRY%')) return null;
  const bytes = decodeBase64(message.bodyBase64);
  const text = strictText(bytes);
  // A text area would change carriage returns and NUL characters.
  const base64 = text === null || /[\r\0]/.test(text);
  const draft = {
    tag: message.properties.TAGS,
    keys: message.properties.KEYS,
    base64,
    body: base64 ? message.bodyBase64 : text,
    properties: JSON.stringify(message.userProperties),
  };
  return [
    changeButton('Resend', {
      title: 'Resend this message',
      needs: ['send', {topic: message.topic}],
      action: 'Send',
      done: 'The copy is sent',
      outcome: sentMessage(message.topic),
      request: () => ['POST', `${messagePath(message)}/resend`],
    }),
    sendButton(message.topic, draft, {text: 'Edit and send', disabled: bytes.length < message.bodyBytes}),
  ];
}

function deliveries({items}) {
  return table(
    'Consumer groups',
    [
      column('Group', ({group}) => groupLink(group)),
      column('State', ({state}) => badge(...STATES[state])),
      column('Meaning', ({state}) => muted(STATES[state][2])),
    ],
    items,
    {whenEmpty: empty('No consumers', 'No group has committed an offset in this topic.')},
  );
}

function timeline(message, {items}) {
  const titles = {
    sent: 'Sent by',
    received: 'Received by',
    consumed: 'Consumed by',
    transactionEnded: 'Transaction ended by',
    recalled: 'Recalled by',
  };
  const bornMs = message.bornTimestamp;
  const events = [
    {timeMs: bornMs, title: 'Created', detail: message.bornHost, success: true},
    ...items.map(({kind, group, host, timeMs, durationMs, success}) => ({
      // The Java client starts timing a send before it sets the message's time of birth.
      timeMs: kind === 'sent' ? timeMs && Math.max(timeMs, bornMs) : timeMs,
      success,
      title: `${kind === 'consumed' && !success ? 'Failed in' : titles[kind]} ${group}`,
      detail: ['sent', 'consumed'].includes(kind) ? `${host} · took ${format.duration(durationMs)}` : host,
    })),
    {
      timeMs: message.storeTimestamp,
      title: `Stored by ${message.brokerName}`,
      detail: `queue ${message.queueId}`,
      success: true,
    },
  ];
  const stage = ({title}) => ['Created', 'Sent', 'Stored'].findIndex((word) => title.startsWith(word)) >>> 0;
  events.sort(
    (a, b) => (a.timeMs ?? Number.MAX_VALUE) - (b.timeMs ?? Number.MAX_VALUE) || stage(a) - stage(b),
  );
  return h(
    'div.padded.stack',
    {},
    h(
      'ol.timeline',
      {},
      events.map(({timeMs, title, detail, success}) =>
        h(
          'li',
          {class: !success && 'bad'},
          h('span', {}, h('strong', {}, title), ' ', muted(detail)),
          h(
            'span.muted.nowrap',
            {title: format.preciseTime(timeMs)},
            timeMs && `${timeMs < bornMs ? '' : '+'}${format.duration(timeMs - bornMs)}`,
          ),
        ),
      ),
    ),
    items.length === 0 &&
      muted('No client has written a trace of this message. Enable tracing to see its consumers here.'),
  );
}

/** The application's properties come first, then its tag and keys, and then those of clients and brokers. */
function propertiesCard({properties, userProperties}) {
  const rank = ([name]) =>
    (Object.hasOwn(userProperties, name) ? 0 : ['TAGS', 'KEYS'].includes(name) ? 1 : 2);
  const entries = Object.entries(properties).sort((a, b) => rank(a) - rank(b));
  const row = (entry) => [
    h('code.verbatim', {}, entry[0]),
    h(rank(entry) === 2 ? 'span.verbatim.muted' : 'span.verbatim', {}, entry[1]),
  ];
  return card('Properties', facts(entries.map(row)));
}

function messageCards(message) {
  return [
    h(
      'div.grid.two',
      {},
      card(
        'Message',
        facts([
          ['Id', mono(message.msgId)],
          ['Topic', topicLink(message.topic)],
          [
            'Position',
            `${message.brokerName}, queue ${message.queueId}, offset ${format.count(message.queueOffset)}`,
          ],
          ['Offset id', mono(message.offsetMsgId)],
          ['Stored', format.preciseTime(message.storeTimestamp)],
          ['Producer', message.bornHost],
          ['Size', format.bytes(message.bodyBytes)],
          ['Retries', message.reconsumeTimes],
        ]),
      ),
      propertiesCard(message),
    ),
    bodyCard(message),
    h(
      'div.grid.two',
      {},
      card(
        'State in each group',
        live(() => get(`${messagePath(message)}/deliveries`), deliveries),
      ),
      card(
        'Trace',
        live(
          () => get('/trace', {id: message.msgId}),
          (trace) => timeline(message, trace),
        ),
      ),
    ),
  ];
}

export function messagePage(position) {
  const {topic} = position;
  const [actions, content] = [h('div.actions'), h('div.stack', {'aria-busy': 'true'}, loading())];
  // A message never changes, so only the cards inside it refresh.
  get(messagePath(position))
    .then(
      (message) => {
        replace(actions, messageActions(message));
        replace(content, messageCards(message));
      },
      (error) => replace(content, errorNotice(error)),
    )
    .finally(() => content.removeAttribute('aria-busy'));
  return page(
    {
      title: `Message ${position.queueId}:${position.offset}`,
      actions,
      parents: [
        ['/topics', 'Topics'],
        [url`/topics/${topic}/messages`, topic],
      ],
    },
    content,
  );
}

/** A timer or a transaction, which has no position in its topic until it is delivered or committed. */
export function pendingMessagePage({topic, broker, commitLogOffset}) {
  const render = (message) => [
    h(
      'div.grid.two',
      {},
      card(
        'Message',
        facts([
          ['Id', mono(message.msgId)],
          ['Topic', topicLink(topic)],
          ['Replica group', message.brokerName],
          ['Stored', format.preciseTime(message.storeTimestamp)],
          ['Producer', message.bornHost],
          ['Size', format.bytes(message.bodyBytes)],
        ]),
      ),
      propertiesCard(message),
    ),
    bodyCard(message),
  ];
  return page(
    {
      title: 'Pending message',
      description: 'Consumers receive a copy of it when its timer is due or its transaction is committed.',
      parents: [
        ['/topics', 'Topics'],
        [url`/topics/${topic}`, topic],
      ],
    },
    once(() => get(url`/topics/${topic}/pending/${broker}/${commitLogOffset}`, {id: query().id}), render),
  );
}

function searchResults(topic, q) {
  const none = topic
    ? empty('No message has this id or key', [
        'It may have expired, or belong to another topic. ',
        link(url`/topics/${topic}/messages?body=${q}`, 'Search the bodies for this text'),
      ])
    : empty('No message has this offset id', 'If it is another kind of id, or archived, enter its topic.');
  return once(
    () => get(topic ? url`/topics/${topic}/search` : '/search', {q}),
    ({items}) => messageTable(items, none, {withTopic: !topic}),
  );
}

export function searchPage() {
  const {topic, q} = query();
  const search = form(
    'form.toolbar',
    [
      {name: 'topic', label: 'Topic', value: topic},
      {name: 'q', label: 'Message id or key', required: true, value: q, wide: true},
    ],
    (values) => navigate(`/search${queryString({topic: values.topic?.trim() || null, q: values.q.trim()})}`),
    h('button.primary', {}, 'Find'),
  );
  const help = empty(
    'Enter a topic, and an id or a key',
    "An offset id needs no topic. To search for text in bodies, open the topic's Messages tab.",
  );
  return page({title: 'Find a message'}, card(null, [search, q ? searchResults(topic, q) : help]));
}
