// SPDX-License-Identifier: Apache-2.0
// The user's drains and resends, which continue in the background.
import {request} from '../api.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {live} from '../live.js';
import {get} from '../router.js';
import {actionColumn, column, minor, numberColumn, table} from '../tables.js';
import {badge, card, empty, since, toast} from '../widgets.js';

const STATES = {
  running: ['info', 'Running'],
  succeeded: ['good', 'Finished'],
  cancelled: ['plain', 'Stopped'],
  failed: ['bad', 'Failed'],
};

function detailOf({state, progress, done, total, result}) {
  if (result?.error) return result.error;
  if (total > 0) return `${format.count(done)} of ${format.count(total)}`;
  if (state === 'running') return progress;
  if (result.safeToStop === undefined) return null;
  return `the replica group is ${result.safeToStop ? '' : 'not yet '}safe to stop, and its writes stay off`;
}

function stateOf({state, result}) {
  return state === 'succeeded' && result.safeToStop === false ? ['warning', 'Not drained'] : STATES[state];
}

export function jobsPage() {
  const stopButton = ({job, state}) => {
    const onclick = () =>
      request('DELETE', `/jobs/${job}`).then(jobs.refresh, (error) => toast(error.message, 'bad'));
    return state === 'running' && h('button.small', {onclick, 'aria-label': `Stop job ${job}`}, 'Stop');
  };
  const columns = [
    column('Job', (job) => {
      const detail = detailOf(job);
      const kind = job.path.endsWith('/drain') ? 'Drain' : 'Resend';
      return [
        h('strong', {}, kind),
        job.description && `: ${job.description}`,
        detail && h('small', {}, format.sentence(detail)),
      ];
    }),
    column('State', (job) => badge(...stateOf(job))),
    minor(numberColumn('Started', 'startedMs', since)),
    actionColumn(stopButton),
  ];
  const whenEmpty = empty('No jobs', 'Your drains and resends appear here.');
  const jobs = live(
    () => get('/jobs'),
    ({items}) => table('Jobs', columns, items, {key: ({job}) => job, whenEmpty}),
    {intervalMs: 1000},
  );
  return page({title: 'Jobs', description: 'Stopping a job does not undo what it has done.'}, card(null, jobs));
}
