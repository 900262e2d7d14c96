// SPDX-License-Identifier: Apache-2.0
import {queryString, session, url} from '../api.js';
import {changeButton, rowButton} from '../change.js';
import {h, replace} from '../dom.js';
import * as format from '../format.js';
import {changedValues, form} from '../forms.js';
import {page} from '../layout.js';
import {growingList, pagedList} from '../lists.js';
import {get, navigate, query} from '../router.js';
import {actionColumn, column, table} from '../tables.js';
import {badge, card, clipped, empty, errorNotice, loading, mono, muted} from '../widgets.js';

const ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List', 'All'];
const TYPE_FIELD = {
  name: 'type',
  label: 'Type',
  type: 'select',
  options: [
    ['Normal', 'Normal'],
    ['Super', 'Super user'],
  ],
};
const PASSWORD_FIELD = {name: 'password', label: 'Password', type: 'password', autocomplete: 'new-password'};

/** Shows render(response) once `path` has loaded, because the content depends on the clusters or brokers. */
function securityPage(actions, path, render) {
  const header = {
    title: 'Security',
    tabs: [
      ['/security', 'Users'],
      ['/security/acls', 'ACLs'],
      ['/security/audit', 'Audit log'],
    ],
  };
  if (!session.user) {
    return page(
      header,
      card(
        null,
        empty(
          'Access control is off',
          'Anyone who reaches the brokers can use them. Run mqadmin initSecurity to set up users and ACLs.',
        ),
      ),
    );
  }
  const content = h('div', {'aria-busy': 'true'}, loading());
  get(path, path === '/brokers' ? {limit: 500} : {})
    .then(render, errorNotice)
    .then((element) => {
      replace(content, element);
      content.removeAttribute('aria-busy');
    });
  return page({...header, actions}, content);
}

/** Users and ACLs belong to a cluster. A row's buttons act on the cluster from which it was loaded. */
function clusterList(list) {
  return ({items}) => {
    return pagedList({
      ...list,
      defaults: {cluster: items[0]},
      filters: items.length > 1 ? [{name: 'cluster', label: 'Cluster', type: 'select', options: items}] : [],
    });
  };
}

export function usersPage() {
  const create = changeButton(
    'Create user',
    {
      title: 'Create a user',
      needs: ['manageUsers'],
      action: 'Create',
      done: 'The user is created',
      perCluster: {},
      request: (values) => ['POST', '/users', values],
      fields: [
        {name: 'user', label: 'Name', required: true},
        {...PASSWORD_FIELD, required: true},
        TYPE_FIELD,
      ],
    },
    {style: 'primary'},
  );
  const buttons = (user, cluster) => [
    rowButton('Edit', user.name, {
      title: `Edit ${user.name}`,
      needs: ['manageUsers'],
      action: 'Save',
      done: 'The user is saved',
      fields: [
        {...PASSWORD_FIELD, label: 'New password', help: 'Empty keeps the password'},
        {...TYPE_FIELD, value: user.type},
        {
          name: 'status',
          label: 'Status',
          type: 'select',
          options: [
            ['enable', 'Enabled'],
            ['disable', 'Disabled'],
          ],
          value: user.status,
        },
      ],
      request: (values) => ['PUT', url`/users/${user.name}`, {...changedValues(values, user), cluster}],
    }),
    rowButton('Delete', user.name, {
      title: `Delete ${user.name}`,
      needs: ['manageUsers'],
      action: 'Delete',
      done: 'The user is deleted',
      danger: true,
      request: () => ['DELETE', url`/users/${user.name}`, {cluster}],
    }),
  ];
  return securityPage(
    create,
    '/clusters',
    clusterList({
      label: 'Users',
      path: '/users',
      key: ({name}) => name,
      whenEmpty: empty('No users'),
      columns: [
        column('User', ({name}) => h('strong', {}, name), {sort: 'name'}),
        column('Type', ({type}) => (type === 'Super' ? badge('info', 'Super user') : 'Normal'), {
          sort: 'type',
        }),
        column(
          'Status',
          ({status}) => (status === 'enable' ? badge('good', 'Enabled') : badge('warning', 'Disabled')),
          {sort: 'status'},
        ),
        actionColumn((user) => buttons(user, user.loadedWith.cluster)),
      ],
    }),
  );
}

export function aclsPage() {
  const create = changeButton(
    'Add entry',
    {
      title: 'Add an ACL entry',
      needs: ['manageUsers'],
      action: 'Add',
      done: 'The entry is saved',
      perCluster: {},
      fields: [
        {name: 'user', label: 'User', required: true},
        {
          name: 'resource',
          label: 'Resource',
          required: true,
          help: 'Topic:NAME, Group:NAME, Cluster:NAME or *. A name may end in *.',
        },
        {
          name: 'actions',
          label: 'Actions',
          required: true,
          help: `Separated by commas: ${ACTIONS.join(', ')}`,
        },
        {name: 'decision', label: 'Decision', type: 'select', options: ['Allow', 'Deny']},
        {
          name: 'sourceIps',
          label: 'Client addresses',
          placeholder: 'All',
          help: 'Addresses or CIDR ranges, separated by commas',
        },
      ],
      request: ({user, actions, sourceIps, ...values}) => {
        const list = (text) => text?.split(',').map((item) => item.trim());
        return [
          'PUT',
          url`/users/${user}/acl`,
          {...values, actions: list(actions), sourceIps: list(sourceIps)},
        ];
      },
    },
    {style: 'primary'},
  );
  const remove = ({user, resource, policyType}, cluster) =>
    rowButton('Delete', `${resource} of ${user}`, {
      title: 'Delete this entry',
      needs: ['manageUsers'],
      action: 'Delete',
      done: 'The entry is deleted',
      danger: true,
      request: () => ['DELETE', url`/users/${user}/acl`, {resource, policyType, cluster}],
    });
  return securityPage(
    create,
    '/clusters',
    clusterList({
      label: 'ACL entries',
      path: '/acls',
      key: ({user, resource, policyType}) => `${user} ${resource} ${policyType}`,
      whenEmpty: empty('No entries', 'Only super users can use the cluster.'),
      columns: [
        column('User', ({user}) => h('strong', {}, user), {sort: 'user'}),
        column(
          'Resource',
          ({resource, policyType}) => [mono(resource), policyType !== 'Custom' && muted(' (default policy)')],
          {sort: 'resource'},
        ),
        column('Decision', ({decision}) => badge(decision === 'Allow' ? 'good' : 'bad', decision), {
          sort: 'decision',
        }),
        column('Actions', ({actions}) => actions.join(', ')),
        column('From', ({sourceIps}) => sourceIps.join(', ') || muted('Any address')),
        actionColumn((entry) => remove(entry, entry.loadedWith.cluster)),
      ],
    }),
  );
}

function auditTable(events) {
  const result = ({result: text, droppedBefore}) => [
    badge(text === 'ok' ? 'good' : 'bad', text),
    droppedBefore && h('small', {}, `${format.plural(droppedBefore, 'earlier event')} dropped`),
  ];
  return table(
    'Audit events',
    [
      column('Time',
             ({timeMs, broker}) => [h('span.nowrap', {}, format.time(timeMs)), h('small', {}, broker)]),
      column('User', ({user, address}) => [clipped(user), h('small', {}, address)]),
      column('Request', ({request}) => h('code.nowrap', {}, request)),
      column('Resource', ({resource, detail}) => [
        clipped(resource),
        detail && h('small', {}, detail),
      ]),
      column('Result', result),
    ],
    events,
  );
}

export function auditPage() {
  return securityPage(null, '/brokers', (brokers) => {
    const items = brokers.items.filter(({state, role}) => role && state !== 'down');
    const {q, broker} = query();
    if (items.length === 0) return card(null, empty('No broker is registered'));
    return card(null, [
      form(
        'form.toolbar',
        [
          {name: 'q', label: 'Search', type: 'search', value: q, wide: true},
          {
            name: 'broker',
            label: 'Broker',
            type: 'select',
            value: broker,
            options: [
              ['', 'All, and the controllers'],
              ...items.map(({address, brokerName, role}) => [address, `${brokerName} ${role}, ${address}`]),
            ],
          },
        ],
        (values) => navigate(location.pathname + queryString(values)),
        h('button', {}, 'Show'),
      ),
      growingList(
        (cursor) => get(broker ? url`/brokers/${broker}/audit` : '/audit', {q, cursor}),
        auditTable,
        empty('No events', 'Each broker and controller records the changes and denials that it has handled.'),
      ),
    ]);
  });
}
