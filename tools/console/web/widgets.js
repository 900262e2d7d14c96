// SPDX-License-Identifier: Apache-2.0
// Small elements that many pages use.
import {url} from './api.js';
import {h, svg} from './dom.js';
import * as format from './format.js';

const ICONS = {
  overview: 'M4 4h7v9H4zM4 17h7v3H4zM15 4h5v4h-5zM15 12h5v8h-5z',
  topics: 'M3 8l9-4 9 4-9 4zM3 12l9 4 9-4M3 16l9 4 9-4',
  groups: 'M6 8a3 3 0 106 0 3 3 0 10-6 0M3 20a6 6 0 0112 0M16 5a3 3 0 010 6M18 15a6 6 0 013 5',
  search: 'M4 10.5a6.5 6.5 0 1013 0 6.5 6.5 0 10-13 0M15.5 15.5L21 21',
  deadLetters: 'M12 18H3V5h18v7M3 6l9 6 9-6M16 16l5 5M21 16l-5 5',
  timers: 'M3 12a9 9 0 1018 0 9 9 0 10-18 0M12 7v5l3 2',
  transactions: 'M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4',
  brokers: 'M3 4h18v7H3zM3 14h18v7H3zM7 7.5h.01M7 17.5h.01',
  quotas: 'M4 18a9 9 0 1116 0zM12 14l4-5',
  jobs: 'M3 6l2 2 3-4M3 15l2 2 3-4M12 7h9M12 16h9',
  security: 'M12 3l8 3v6c0 4-3 8-8 9-5-1-8-5-8-9V6zM9 12l2 2 4-4',
  theme: 'M20 14a8.5 8.5 0 11-10-10 7 7 0 0010 10z',
  menu: 'M4 6h16M4 12h16M4 18h16',
  logout: 'M10 4H4v16h6M10 12h11M17 8l4 4-4 4',
  api: 'M8 7l-5 5 5 5M16 7l5 5-5 5',
  good: 'M3 12a9 9 0 1018 0 9 9 0 10-18 0M8 12l3 3 5-6',
  warning: 'M12 4l10 17H2zM12 10v5M12 18h.01',
  bad: 'M3 12a9 9 0 1018 0 9 9 0 10-18 0M9 9l6 6M15 9l-6 6',
  info: 'M3 12a9 9 0 1018 0 9 9 0 10-18 0M12 11v5M12 8h.01',
};

export function icon(name) {
  return svg(
    'svg',
    {class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true'},
    svg('path', {d: ICONS[name]}),
  );
}

export const link = (href, ...content) => h('a', {href}, content);
export const topicLink = (name) => link(url`/topics/${name}`, name);
export const liteTopicPath = (parent, name) => url`/topics/${parent}/lite-topics/${name}`;
export const liteTopicLink = (parent, name) => link(liteTopicPath(parent, name), name);
export const groupLink = (name) => link(url`/groups/${name}`, name);
export const brokerLink = (address) => link(url`/brokers/${address}`, address);
export function messagePath({topic, brokerName, queueId, queueOffset, offset = queueOffset}) {
  return url`/topics/${topic}/messages/${brokerName}/${queueId}/${offset}`;
}

export const mono = (text) => h('code', {}, text);
export const muted = (...content) => h('span.muted', {}, content);
/** One line of untrusted text, however long it is. */
export const clipped = (text) => (text ? h('span.clipped', {title: text}, text) : muted('–'));
export const since = (ms) => h('span.nowrap', {title: ms && format.time(ms)}, format.relative(ms));

/** `tone` is 'good', 'warning', 'bad', 'info' or 'plain'. */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

export function notice(tone, title, ...details) {
  return h(`div.notice.${tone}`, {}, icon(tone), h('div', {}, h('p.notice-title', {}, title), details));
}

export function warningList(warnings = []) {
  return (
    warnings.length > 0 &&
    notice(
      'warning',
      format.sentence(warnings[0]),
      warnings.slice(1, 5).map((text) => h('p', {}, format.sentence(text))),
      warnings.length > 5 &&
        h(
          'details',
          {},
          h('summary', {}, 'More warnings'),
          warnings.slice(5).map((text) => h('p', {}, format.sentence(text))),
        ),
    )
  );
}

export function errorNotice(error) {
  const [tone, title] = {
    0: ['bad', 'No connection'],
    400: ['bad', 'Invalid input'],
    403: ['warning', 'Not permitted'],
    404: ['warning', 'Not found'],
    501: ['info', 'Not available on this cluster'],
    503: ['bad', 'A server does not respond'],
  }[error.status] ?? ['bad', 'The request failed'];
  const details = [error.message, ...(error.warnings ?? [])].map((text) => h('p', {}, format.sentence(text)));
  return h('div', {role: 'alert'}, notice(tone, title, details));
}

export const empty = (title, hint) =>
  h('div.empty', {}, h('p.empty-title', {}, title), hint && h('p', {}, hint));

export function loading() {
  return h(
    'div.loading',
    {role: 'status'},
    h('span.hidden', {}, 'Loading'),
    [1, 2, 3].map(() => h('div')),
  );
}

export function card(title, content, actions) {
  return h(
    'section.card',
    {},
    title && h('header', {}, h('h2', {}, title), h('div.actions', {}, actions)),
    content,
  );
}

/** `entries` are [label, value, optional hint]. */
export function statistics(entries) {
  return h(
    'dl.statistics',
    {},
    entries.map(([label, value, hint]) =>
      h('div', {}, h('dt', {}, label), h('dd', {}, value, hint && h('small', {}, hint))),
    ),
  );
}

/** `entries` are [label, value]. */
export function facts(entries) {
  return h(
    'dl.facts',
    {},
    entries.filter(Boolean).map(([label, value]) => [h('dt', {}, label), h('dd', {}, value)]),
  );
}

export function bar({label, detail, ratio, text, warning}) {
  const tone = ratio >= 0.9 ? 'bad' : ratio >= 0.75 || warning ? 'warning' : 'plain';
  return h(
    'div.bar',
    {},
    h('div', {}, h('span', {}, label, ' ', muted(detail)), h('span.nowrap', {}, text)),
    h(`progress.${tone}`, {max: 1, value: ratio, 'aria-label': label}),
  );
}

export function copyButton(text) {
  const onclick = async ({currentTarget: button}) => {
    await navigator.clipboard.writeText(text);
    button.textContent = 'Copied';
  };
  // Browsers offer the clipboard only on localhost and over HTTPS.
  return navigator.clipboard && h('button.small', {type: 'button', onclick}, 'Copy');
}

export const codeBlock = (content, label) =>
  h('pre', {tabindex: 0, role: 'group', 'aria-label': label}, content);

export function toast(text, tone = 'good') {
  const element = h('div.toast', {}, icon(tone), format.plain(text));
  document.getElementById('toasts').append(element);
  setTimeout(() => element.remove(), tone === 'good' ? 4000 : 20000);
}
