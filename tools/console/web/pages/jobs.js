// SPDX-License-Identifier: Apache-2.0
// The user's drains, resends and discards, which continue in the background.
import {request} from '../api.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {live} from '../live.js';
import {get} from '../router.js';
import {actionColumn, column, minor, numberColumn, table} from '../tables.js';
import {badge, card, empty, since, toast} from '../widgets.js';

/**
 * @typedef {object} Job
 * @property {number} job
 * @property {string} path
 * @property {string} [description]
 * @property {keyof typeof STATES} state
 * @property {string} progress
 * @property {number} done
 * @property {number} total
 * @property {{error?: string, safeToStop?: boolean}} [result] Absent while the job runs.
 */

const STATES = {
  running: ['info', 'Running'],
  succeeded: ['good', 'Finished'],
  cancelled: ['plain', 'Stopped'],
  failed: ['bad', 'Failed'],
};

/** @param {Job} job */
function detailOf({state, progress, done, total, result}) {
  if (result?.error) return result.error;
  if (total > 0) return `${format.count(done)} of ${format.count(total)}`;
  if (state === 'running') return progress;
  if (result?.safeToStop === undefined) return null;
  return `the replica group is ${result.safeToStop ? '' : 'not yet '}safe to stop, and its writes stay off`;
}

/** @param {Job} job */
function stateOf({state, result}) {
  return state === 'succeeded' && result?.safeToStop === false ? ['warning', 'Not drained'] : STATES[state];
}

export function jobsPage() {
  /** @param {Job} job */
  const stopButton = ({job, state}) => {
    const onError = (/** @type {Error} */ error) => toast(error.message, 'bad');
    const onclick = () => request('DELETE', `/jobs/${job}`).then(jobs.refresh, onError);
    return state === 'running' && h('button.small', {onclick, 'aria-label': `Stop job ${job}`}, 'Stop');
  };
  const columns = [
    column('Job', (/** @type {Job} */ job) => {
      const detail = detailOf(job);
      const kind = ['Drain', 'Discard', 'Resend'].find((name) => job.path.endsWith(name.toLowerCase()));
      return [
        h('strong', {}, kind),
        job.description && `: ${job.description}`,
        detail && h('small', {}, format.sentence(detail)),
      ];
    }),
    column('State', (/** @type {Job} */ job) => badge(...stateOf(job))),
    minor(numberColumn('Started', 'startedMs', since)),
    actionColumn(stopButton),
  ];
  const whenEmpty = empty('No jobs', 'Your drains, resends and discards appear here.');
  const key = (/** @type {Job} */ {job}) => job;
  const jobs = live(
    () => get('/jobs'),
    (/** @type {{items: Job[]}} */ {items}) => table('Jobs', columns, items, {key, whenEmpty}),
    {intervalMs: 1000},
  );
  const description = 'Stopping a job does not undo what it has done.';
  return page({title: 'Jobs', description}, card(null, jobs));
}
