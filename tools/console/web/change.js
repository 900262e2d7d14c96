// SPDX-License-Identifier: Apache-2.0
// The dialog through which every change passes: input, then the server's preview, then the result.
import {ApiError, request, session} from './api.js';
import {h, patch, replace} from './dom.js';
import * as format from './format.js';
import {form} from './forms.js';
import {ifPermitted, isPermitted} from './permissions.js';
import {pageSignal, query, updateQuery} from './router.js';
import {codeBlock, copyButton, errorNotice, loading, notice, toast, warningList} from './widgets.js';

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

const POLL_FAILURES_MAX = 10;

async function clusterField(filter) {
  const {items, total} = await request('GET', '/clusters', filter);
  return total > 1 && {name: 'cluster', label: 'Cluster', type: 'select', options: items};
}

class ChangeDialog {
  #change;
  #body = h('div.dialog-body');
  #dialog;
  #form;
  #onClose = () => {};
  #page = pageSignal();

  constructor(change) {
    this.#change = change;
    const onclose = () => {
      this.#dialog.remove();
      this.#onClose();
    };
    this.#dialog = h(
      'dialog',
      {'aria-labelledby': 'dialog-title', onclose},
      h('h2', {id: 'dialog-title'}, change.title),
      this.#body,
    );
    document.body.append(this.#dialog);
    this.#page.addEventListener('abort', () => this.#dialog.close());
    this.#dialog.showModal();
    this.#step(() => this.#start());
  }

  #closeButton(text) {
    return h('button', {type: 'button', onclick: () => this.#dialog.close()}, text);
  }

  #backButton() {
    return this.#form && h('button', {onclick: () => this.#show(this.#form)}, 'Back');
  }

  #show(...content) {
    replace(this.#body, content);
    // Never the confirming button, so that pressing Enter twice cannot skip the preview.
    this.#body.querySelector('.field :enabled, footer button')?.focus();
  }

  async #step(work) {
    this.#show(loading());
    try {
      await work();
    } catch (error) {
      if (!this.#dialog.open) return toast(`${this.#change.title}: ${error.message}`, 'bad');
      this.#show(errorNotice(error), h('footer', {}, this.#backButton(), this.#closeButton('Close')));
    }
  }

  async #start() {
    const {fields = [], perCluster} = this.#change;
    const all = [
      perCluster && (await clusterField(perCluster)),
      ...(Array.isArray(fields) ? fields : await fields()),
    ];
    if (!all.some(Boolean)) return this.#preview({});
    this.#form = form(
      'form.fields',
      all,
      (values) => this.#step(() => this.#preview(values)),
      h('footer', {}, this.#closeButton('Cancel'), h('button.primary', {}, 'Preview')),
    );
    this.#show(this.#form);
  }

  async #preview({cluster, ...values}) {
    const {action, danger, details} = this.#change;
    const [method, path, given] = this.#change.request(values);
    const parameters = {cluster, ...given};
    const plan = await request(method, path, {...parameters, dryRun: true});
    const apply = () => this.#step(() => this.#apply(method, path, parameters, values));
    this.#show(
      notice(danger ? 'warning' : 'info', `This will ${plan.description}.`),
      warningList(plan.warnings),
      details?.(plan),
      plan.steps.length > 0 &&
        h(
          'details',
          {},
          h('summary', {}, 'Requests to the servers'),
          h(
            'ul',
            {},
            plan.steps.map((step) => h('li', {}, step)),
          ),
        ),
      h(
        'div',
        {},
        h('div.caption', {}, 'The same with mqadmin', copyButton(plan.command)),
        codeBlock(plan.command, 'Command'),
      ),
      h(
        'footer',
        {},
        this.#backButton() || this.#closeButton('Cancel'),
        h(danger ? 'button.destructive' : 'button.primary', {onclick: apply}, action),
      ),
    );
  }

  async #apply(method, path, parameters, values) {
    const {done, details, report, outcome} = this.#change;
    let result, outcomes;
    try {
      result = await request(method, path, parameters);
      if (result.job) ({result, outcomes} = await this.#follow(result.job));
    } finally {
      if (!this.#change.after) document.dispatchEvent(new Event('clusterchange'));
    }
    const after = () => this.#page.aborted || this.#change.after?.(values);
    if (!this.#dialog.open && result.error) throw new ApiError(502, result);
    if (!this.#dialog.open) {
      toast([done, ...result.warnings].join('; '));
      return after();
    }
    if (!outcomes && !outcome && result.warnings.length === 0) {
      this.#dialog.close();
      toast(done);
      return after();
    }
    this.#onClose = after;
    this.#show(
      result.error
        ? errorNotice(new ApiError(502, result))
        : [notice('good', done, outcome?.(result)), warningList(result.warnings)],
      !result.error && details?.(result),
      outcomes && report?.(outcomes),
      h('footer', {}, this.#closeButton('Close')),
    );
  }

  async #follow(id) {
    const outcomes = [];
    const stop = () => request('DELETE', `/jobs/${id}`);
    replace(this.#body);
    const poll = (failures) =>
      request('GET', `/jobs/${id}`, {offset: outcomes.length}).catch((error) => {
        if (error.status !== 0 || failures >= POLL_FAILURES_MAX) throw error;
        return sleep(1000).then(() => poll(failures + 1));
      });
    while (true) {
      const job = await poll(0);
      job.outcomes.forEach((outcome) => outcomes.push(outcome));
      if (job.state !== 'running') return {result: job.result, outcomes};
      const counted = job.total > 0;
      patch(
        this.#body,
        h(
          'p',
          {},
          counted ? `${format.count(job.done)} of ${format.count(job.total)}` : job.progress || 'Working',
        ),
        h('progress', {max: counted && job.total, value: counted && job.done, 'aria-label': 'Progress'}),
        h('div', {}, this.#change.report?.(outcomes)),
        h(
          'footer',
          {},
          this.#closeButton('Continue in the background'),
          h('button', {onclick: stop}, 'Stop'),
        ),
      );
      await sleep(400);
    }
  }
}

/**
 * Returns a button that opens the dialog, or nothing if the console is read-only. `change` has:
 *   title, action, done  the texts of the dialog, of its confirming button and of the result
 *   request(values)      returns [method, path, parameters]
 *   needs                the action and scope that the user must be permitted; see permissions.js
 *   fields               optional: see forms.js; or an async function that returns them
 *   perCluster           optional: asks for the cluster if there are several; {}, {topic} or {group}
 *   details(response)    optional: more to show in the preview and the result
 *   outcome(response)    optional: what the change has made, which keeps the result open
 *   report(outcomes)     optional: shows the outcomes of a job
 *   after(values)        optional: leaves the page, instead of refreshing it
 *   danger, extension    optional: the change destroys data; Apache's brokers do not support it
 * A link with ?change=TEXT opens the dialog of the button with that text.
 */
export function changeButton(text, change, {style, disabled, label} = {}) {
  if (session.readOnly) return null;
  const unavailable = change.extension && !session.extensions;
  if (query().change === text && !label && !disabled && !unavailable) {
    updateQuery({change: undefined});
    isPermitted(change.needs).then((permitted) => permitted && new ChangeDialog(change));
  }
  return ifPermitted(
    change.needs,
    h(
      'button',
      {
        class: [style, change.danger && 'danger'].filter(Boolean).join(' ') || null,
        disabled: disabled || unavailable,
        title: unavailable && "Only OrbitMQ's brokers have this feature",
        'aria-label': label,
        onclick: () => new ChangeDialog(change),
      },
      text,
    ),
  );
}

/** A changeButton in a table. `subject` names the row for screen readers. */
export const rowButton = (text, subject, change) =>
  changeButton(text, change, {style: 'small', label: `${text} ${subject}`});
