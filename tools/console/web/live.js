// SPDX-License-Identifier: Apache-2.0
// Regions that load their data, show loading and error states, and refresh themselves.
import {h, patch} from './dom.js';
import {pageSignal} from './router.js';
import {errorNotice, loading, warningList} from './widgets.js';

const REFRESH_MS = 5000;

/**
 * Returns an element that shows render(data), where data comes from load(). It loads again every `intervalMs`
 * (never if 0) while the tab is visible, and after each change. The element has the methods refresh(), which
 * loads now, and redraw(), which does not load. If the data is stale, render also receives the error. A slow
 * load can call its argument with data to show meanwhile.
 */
export function live(load, render, {intervalMs = REFRESH_MS, onDraw} = {}) {
  const element = h('div.live', {'aria-busy': 'true'}, loading());
  const signal = pageSignal();
  let data, error, timer;
  let latest = 0;

  element.redraw = () => {
    // After a brief outage, the last data is more useful than an empty page.
    const shown = data && (!error || [0, 429, 502, 503].includes(error.status));
    patch(
      element,
      h('div.notices', {}, error ? errorNotice(error) : warningList(data.warnings)),
      h('div.stack', {class: error && 'stale'}, shown && render(data, error)),
    );
    onDraw?.(shown && data, error);
  };
  const tick = () => (document.hidden ? (timer = setTimeout(tick, 500)) : element.refresh());
  element.refresh = async () => {
    clearTimeout(timer);
    const own = ++latest;
    const showMeanwhile = (value) => {
      if (own !== latest || signal.aborted) return;
      [data, error] = [value, undefined];
      element.redraw();
    };
    const outcome = await load(showMeanwhile).then(
      (value) => ({value}),
      (reason) => ({reason}),
    );
    if (own !== latest || signal.aborted) return;
    [data, error] = [outcome.value ?? data, outcome.reason];
    element.removeAttribute('aria-busy');
    element.redraw();
    // Repeating a denied request would only fill the audit log.
    if (intervalMs > 0 && ![400, 403, 501].includes(error?.status)) timer = setTimeout(tick, intervalMs);
  };

  signal.addEventListener('abort', () => clearTimeout(timer));
  document.addEventListener('clusterchange', element.refresh, {signal});
  element.refresh();
  return element;
}

export const once = (load, render) => live(load, render, {intervalMs: 0});

/** Like live, for data that appears in two places on a page. Returns both elements. */
export function liveInTwoParts(load, renderFirst, renderSecond) {
  const second = h('div.stack');
  const onDraw = (data, error) => {
    second.classList.toggle('stale', Boolean(error));
    patch(second, data && renderSecond(data));
  };
  return [live(load, renderFirst, {onDraw}), second];
}
