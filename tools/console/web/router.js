// SPDX-License-Identifier: Apache-2.0
// Keeps the view in the URL, so that every view can be bookmarked and shared.
import {queryString, request} from './api.js';

let controller = new AbortController();

/** Aborted when the user leaves the current page. */
export const pageSignal = () => controller.signal;

export function leavePage() {
  controller.abort();
  controller = new AbortController();
}

/** A GET request that ends with the page. */
export const get = (path, parameters) => request('GET', path, parameters, pageSignal());

export function navigate(to) {
  history.pushState(null, '', to);
  dispatchEvent(new PopStateEvent('popstate'));
}

/** The parameters in the URL that have a value. */
export function query() {
  return Object.fromEntries([...new URLSearchParams(location.search)].filter(([, value]) => value !== ''));
}

/** Changes parameters in the URL without loading the page again. */
export function updateQuery(changes) {
  history.replaceState(null, '', location.pathname + queryString({...query(), ...changes}));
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
