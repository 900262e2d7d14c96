// SPDX-License-Identifier: Apache-2.0
// Starts the console, and shows the page for the current URL.
import {refreshSession, session} from './api.js';
import {h, replace} from './dom.js';
import {frame, page} from './layout.js';
import {brokerPage, brokersPage, connectionsPage, settingsPage} from './pages/brokers.js';
import {browserPage, liteTopicPage} from './pages/browser.js';
import {deadLetterGroupsPage, deadLettersPage} from './pages/dead_letters.js';
import {groupPage, groupsPage} from './pages/group.js';
import {jobsPage} from './pages/jobs.js';
import {loginPage} from './pages/login.js';
import {messagePage, pendingMessagePage, searchPage} from './pages/message.js';
import {overviewPage} from './pages/overview.js';
import {timerTopicsPage, timersPage, transactionsPage} from './pages/pending.js';
import {quotasPage} from './pages/quotas.js';
import {aclsPage, auditPage, usersPage} from './pages/security.js';
import {topicPage, topicsPage} from './pages/topics.js';
import {leavePage, matchPath, restoreScroll} from './router.js';
import {empty, errorNotice, link} from './widgets.js';

const PAGES = {
  '/': overviewPage,
  '/topics': topicsPage,
  '/topics/:topic': topicPage,
  '/topics/:topic/lite-topics/:liteTopic': liteTopicPage,
  '/topics/:topic/messages': browserPage,
  '/topics/:topic/messages/:brokerName/:queueId/:offset': messagePage,
  '/topics/:topic/pending/:broker/:commitLogOffset': pendingMessagePage,
  '/groups': groupsPage,
  '/groups/:group': groupPage,
  '/search': searchPage,
  '/dead-letters': deadLetterGroupsPage,
  '/dead-letters/:group': deadLettersPage,
  '/timers': timerTopicsPage,
  '/timers/:topic': timersPage,
  '/transactions': transactionsPage,
  '/brokers': brokersPage,
  '/brokers/:broker': brokerPage,
  '/brokers/:broker/configuration': settingsPage,
  '/brokers/:broker/connections': connectionsPage,
  '/quotas': quotasPage,
  '/jobs': jobsPage,
  '/security': usersPage,
  '/security/acls': aclsPage,
  '/security/audit': auditPage,
};

function currentPage() {
  for (const [pattern, render] of Object.entries(PAGES)) {
    const parameters = matchPath(pattern);
    if (parameters) return render(parameters);
  }
  return page(
    {title: 'Page not found'},
    empty('This address leads nowhere', link('/', 'Go to the overview')),
  );
}

const root = document.getElementById('app');
let latest = 0;

async function show() {
  const own = ++latest;
  leavePage();
  const error = await refreshSession().catch((reason) => reason);
  if (own !== latest) return;
  if (error)
    return replace(
      root,
      frame(
        page(
          {title: 'No connection'},
          errorNotice(error),
          h('div', {}, h('button', {onclick: show}, 'Try again')),
        ),
      ),
    );
  replace(root, session.loginRequired ? loginPage() : frame(currentPage()));
  // Tells a screen reader that the page has changed, and restarts the tab order there.
  if (own > 1)
    (root.querySelector('[autocomplete=username]') ?? root.querySelector('main')).focus({
      preventScroll: true,
    });
  restoreScroll();
}

addEventListener('popstate', show);
document.addEventListener('sessionchange', show);
show();
