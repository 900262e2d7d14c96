// SPDX-License-Identifier: Apache-2.0
import {request} from '../api.js';
import {h, replace} from '../dom.js';
import * as format from '../format.js';
import {form} from '../forms.js';
import {brand} from '../layout.js';
import {notice} from '../widgets.js';

export function loginPage() {
  document.title = 'Log in · OrbitMQ';
  const problem = h('div.notices', {role: 'alert'});
  const logIn = (credentials) =>
    request('POST', '/session', credentials).then(
      () => document.dispatchEvent(new Event('sessionchange')),
      (error) => replace(problem, notice('bad', format.sentence(error.message))),
    );
  return h(
    'main.login',
    {tabindex: -1},
    h(
      'div.card.padded.stack',
      {},
      h('h1.brand', {}, brand()),
      h(
        'p.muted',
        {},
        'Log in as a user of this cluster. Its access rules apply to everything that you do here.',
      ),
      form(
        'form.fields',
        [
          {name: 'user', label: 'User', required: true, autocomplete: 'username'},
          {
            name: 'password',
            label: 'Password',
            type: 'password',
            required: true,
            autocomplete: 'current-password',
          },
        ],
        logIn,
        problem,
        h('button.primary', {}, 'Log in'),
      ),
    ),
  );
}
