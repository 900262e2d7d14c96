// SPDX-License-Identifier: Apache-2.0
// Keeps the view in the URL, so that every view can be bookmarked and shared.
import {queryString, request} from './api.js';

let controller = new AbortController();

/** Aborted when the user leaves the current page. */
export const pageSignal = () => controller.signal;

/** The paths that the page has requested since it opened, or since the last change. */
const requested = new Set();
document.addEventListener('clusterchange', () => requested.clear());

export function leavePage() {
  controller.abort();
  controller = new AbortController();
  requested.clear();
}

/** A GET request that ends with the page. The console does not repeat denied requests for a refresh. */
export function get(path, parameters) {
  const headers = requested.has(path) ? {'X-Refresh': 'true'} : {};
  requested.add(path);
  return request('GET', path, parameters, {signal: pageSignal(), headers});
}

const VISITS_MAX = 20;
const visits = new Map();
let lastVisit = Date.now(); // Entries of the browser's history outlive a reload.
for (const type of ['sessionchange', 'clusterchange']) document.addEventListener(type, () => visits.clear());

/** An object for what Back and Forward restore. It belongs to the current entry of the browser's history. */
export function visit() {
  if (!history.state) history.replaceState({visit: ++lastVisit}, '');
  const id = history.state.visit;
  if (!visits.has(id)) visits.set(id, {});
  if (visits.size > VISITS_MAX) visits.delete([...visits.keys()].find((other) => other !== id));
  return visits.get(id);
}

export function navigate(to) {
  visit().scrollY = scrollY;
  history.pushState(null, '', to);
  dispatchEvent(new PopStateEvent('popstate'));
}

/** Scrolls to where the user was, as soon as the page has loaded that far. */
export function restoreScroll() {
  const top = visit().scrollY ?? 0;
  const observer = new ResizeObserver(() => {
    scrollTo(0, top);
    if (scrollY >= top - 1) observer.disconnect();
  });
  observer.observe(document.body);
  const signal = pageSignal();
  for (const type of ['wheel', 'pointerdown', 'keydown'])
    addEventListener(type, () => observer.disconnect(), {signal});
  signal.addEventListener('abort', () => observer.disconnect());
}
history.scrollRestoration = 'manual';

/** The parameters in the URL that have a value. */
export function query() {
  return Object.fromEntries([...new URLSearchParams(location.search)].filter(([, value]) => value !== ''));
}

/** Changes parameters in the URL without loading the page again. */
export function updateQuery(changes) {
  history.replaceState(history.state, '', location.pathname + queryString({...query(), ...changes}));
}

/**
 * Returns the values of the segments of `pattern` that start with a colon, or null if the URL does not match.
 */
export function matchPath(pattern) {
  const [wanted, actual] = [pattern, location.pathname].map((path) => path.split('/').filter(Boolean));
  if (wanted.length !== actual.length) return null;
  if (!wanted.every((segment, index) => segment.startsWith(':') || segment === actual[index])) return null;
  try {
    return Object.fromEntries(
      wanted.map((segment, index) => [segment.slice(1), decodeURIComponent(actual[index])]),
    );
  } catch {
    return null; // An invalid escape.
  }
}

document.addEventListener('click', (event) => {
  const link = event.target.closest('a[href^="/"]:not([target])');
  if (!link || event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  navigate(link.getAttribute('href'));
});
