// SPDX-License-Identifier: Apache-2.0
// The frame around every page.
import {request, session} from './api.js';
import {h} from './dom.js';
import {ifPermitted} from './permissions.js';
import {badge, icon, link} from './widgets.js';

const SECTIONS = [
  ['/', 'Overview', 'overview'],
  ['/topics', 'Topics', 'topics'],
  ['/groups', 'Consumer groups', 'groups'],
  ['/search', 'Find a message', 'search'],
  ['/dead-letters', 'Dead letters', 'deadLetters', 'viewCluster'],
  ['/timers', 'Timers', 'timers', 'viewCluster'],
  ['/transactions', 'Transactions', 'transactions', 'viewCluster'],
  ['/brokers', 'Brokers', 'brokers', 'viewCluster'],
  ['/quotas', 'Quotas', 'quotas', 'viewCluster'],
  ['/jobs', 'Jobs', 'jobs'],
  ['/security', 'Security', 'security', 'manageUsers'],
];

export const brand = () => [h('img', {src: '/assets/logo.svg', alt: '', width: 28, height: 28}), 'OrbitMQ'];

let clusterNames = '';

/** Shows the names of the previous page until the current ones have arrived. */
function clusterLabel() {
  const label = h('div.cluster-name.clipped', {title: clusterNames}, clusterNames);
  request('GET', '/clusters').then(
    ({items}) => (label.title = label.textContent = clusterNames = items.join(', ')),
    () => {}, // The page itself reports that the cluster is unavailable.
  );
  return label;
}

async function logOut() {
  await request('DELETE', '/session');
  document.dispatchEvent(new Event('sessionchange'));
}

function toggleMenu({currentTarget: button}) {
  button.setAttribute('aria-expanded', button.closest('.sidebar').classList.toggle('open'));
}

export function frame(content) {
  const current = `/${location.pathname.split('/')[1]}`;
  const toggleTheme = () => document.dispatchEvent(new Event('toggletheme'));
  const main = h('main', {tabindex: -1}, content);
  return [
    h(
      'header.sidebar',
      {},
      h('button.skip', {onclick: () => main.focus()}, 'Skip to the content'),
      h(
        'div.brand',
        {},
        link('/', brand()),
        session.readOnly && badge('info', 'Read-only'),
        h('button.menu', {'aria-label': 'Menu', 'aria-expanded': 'false', onclick: toggleMenu}, icon('menu')),
      ),
      clusterLabel(),
      h(
        'nav',
        {'aria-label': 'Sections'},
        SECTIONS.map(([href, title, name, needs]) =>
          ifPermitted([needs], h('a', {href, 'aria-current': href === current && 'page'}, icon(name), title)),
        ),
      ),
      h(
        'div.sidebar-end',
        {},
        h('button', {onclick: toggleTheme}, icon('theme'), 'Switch theme'),
        h('a', {href: '/assets/openapi.yaml', target: '_blank'}, icon('api'), 'API reference'),
        session.user && h('button', {onclick: logOut}, icon('logout'), `Log out ${session.user}`),
      ),
    ),
    main,
  ];
}

function tab([href, text, needs = []]) {
  const current = decodeURIComponent(href) === decodeURIComponent(location.pathname);
  return ifPermitted(needs, h('a', {href, 'aria-current': current && 'page'}, text));
}

/** `parents` and `tabs` are [href, title]. A tab can add the action and scope that it needs. */
export function page({title, parents = [], description, actions, tabs}, ...content) {
  document.title = `${title} · OrbitMQ`;
  return [
    parents.length > 0 &&
      h(
        'nav.breadcrumbs',
        {'aria-label': 'Breadcrumbs'},
        parents.map((to) => link(...to)),
      ),
    h(
      'div.heading',
      {},
      h('div', {}, h('h1', {}, title), description && h('p.muted', {}, description)),
      h('div.actions', {}, actions),
    ),
    tabs && h('nav.tabs', {'aria-label': 'Views'}, tabs.map(tab)),
    h('div.stack', {}, content),
  ];
}
