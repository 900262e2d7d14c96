// SPDX-License-Identifier: Apache-2.0
// Hides what the user may not do. This is a courtesy: the servers check every request.
import {queryString, request, session} from './api.js';
import {pageSignal} from './router.js';

const SCOPES_MAX = 500;

/** By user and scope: the permitted actions (null if the brokers did not tell), and the page that asked. */
const answers = new Map();

function apply(element, {actions}) {
  element.hidden = actions !== null && !actions?.includes(element.dataset.needs);
  if (actions === undefined) element.setAttribute('aria-busy', 'true');
  else element.removeAttribute('aria-busy');
}

async function ask(key, scope, answer) {
  answer.page = pageSignal();
  const response = await request('GET', '/permissions', scope).catch(() => {
    answer.page = undefined; // The next refresh asks again.
    return {actions: answer.actions === undefined ? [] : answer.actions};
  });
  answer.actions = response.actions ?? null;
  for (const element of document.querySelectorAll('[data-needs]')) {
    if (element.dataset.scope === key) apply(element, answer);
  }
}

/** Resolves to whether the user may take the action, and is still on the same page. */
export async function isPermitted([action, scope = {}]) {
  if (!session.user || !action) return true;
  const page = pageSignal();
  const {actions} = await request('GET', '/permissions', scope).catch(() => ({actions: []}));
  return page === pageSignal() && (actions?.includes(action) ?? true);
}

/**
 * Returns `element`, which is visible only if the user may take the action, a name from GET /permissions.
 * `scope` has a topic, a group or a cluster. Each page asks again, and meanwhile uses the previous answer.
 */
export function ifPermitted([action, scope = {}], element) {
  if (!session.user || !action) return element;
  const key = queryString({user: session.user, ...scope});
  if (!answers.has(key)) answers.set(key, {});
  const answer = answers.get(key);
  if (answers.size > SCOPES_MAX) answers.delete(answers.keys().next().value);
  if (answer.page !== pageSignal()) ask(key, scope, answer);
  Object.assign(element.dataset, {needs: action, scope: key});
  apply(element, answer);
  return element;
}
