// SPDX-License-Identifier: Apache-2.0
import {session} from '../api.js';
import {historyLoader, timeChart} from '../chart.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {live, liveInTwoParts} from '../live.js';
import {get} from '../router.js';
import {bar, card, empty, mono, muted, notice} from '../widgets.js';
import {topology} from './topology.js';

const TONES = {error: 'bad', warning: 'warning', hint: 'info'};
const FINDINGS_SHOWN = 5;
const LIMITS_SHOWN = 4;

function findingNotice({severity, where, finding, remedy}) {
  return notice(
    TONES[severity],
    [mono(where), ' ', finding],
    h('p', {}, h('strong', {}, 'Remedy: '), remedy),
  );
}

function collapsed(summary, content) {
  return content.length > 0 && h('details', {}, h('summary', {}, summary), h('div.stack.tight', {}, content));
}

function health({findings, checkedMs}) {
  const problems = findings.filter(({severity}) => severity !== 'hint');
  const shown = problems.slice(0, FINDINGS_SHOWN);
  const others = findings.slice(shown.length);
  const summary =
    problems.length > shown.length ? `${others.length} more findings` : format.plural(others.length, 'hint');
  return card(
    'Health',
    h(
      'div.padded.stack.tight',
      {},
      shown.length > 0 ? shown.map(findingNotice) : notice('good', 'No problems found'),
      collapsed(summary, others.map(findingNotice)),
    ),
    muted(`Checked at ${format.clock(checkedMs)}`),
  );
}

function charts({samples}) {
  const last = samples.at(-1) ?? {};
  const chart = (title, now, unit, series) =>
    card(
      title,
      timeChart(title, {
        samples,
        unit,
        series: Object.entries(series).map(([key, label]) => ({label, value: (sample) => sample[key]})),
      }),
      h('strong', {}, now),
    );
  return h(
    'div.grid.three',
    {},
    chart(
      'Messages/s',
      `${format.rate(last.inPerSecond)} in · ${format.rate(last.outPerSecond)} out`,
      'per second',
      {inPerSecond: 'In', outPerSecond: 'Out'},
    ),
    chart('Store latency, p99', `${format.compact(last.storeLatencyP99Ms)} ms`, 'ms', {
      storeLatencyP99Ms: 'p99',
    }),
    chart('Consumer lag', format.count(last.lag), 'messages', {lag: 'Lag'}),
  );
}

function disks({disks: all}) {
  const bars = all.map(({brokerName, address, usedRatio, capacity}) =>
    bar({
      label: brokerName,
      ratio: usedRatio,
      detail: address,
      text: [
        muted(capacity.replace(/Total : (.*), Free : (.*)\./, '$2 free of $1'), ' '),
        `${format.percent(usedRatio)} used`,
      ],
    }),
  );
  return card(
    'Disks',
    bars.length > 0 ? h('div.padded.stack', {}, bars) : empty('No broker reports its disk'),
  );
}

function limits({limits: all}) {
  const ratio = ({used, capacity}) => used / Math.max(capacity, 1);
  const bars = [...all]
    .sort((a, b) => b.warning - a.warning || ratio(b) - ratio(a))
    .map((limit) =>
      bar({
        label: limit.name,
        detail: limit.where,
        ratio: ratio(limit),
        warning: limit.warning,
        text: [limit.used, limit.capacity]
          .map(limit.name.endsWith('_memory') ? format.bytes : format.compact)
          .join(' of '),
      }),
    );
  const reason = !session.extensions && "Only OrbitMQ's servers report their limits.";
  return card(
    'Shared limits',
    bars.length === 0
      ? empty('Not available', reason)
      : h(
          'div.padded.stack',
          {},
          bars.slice(0, LIMITS_SHOWN),
          collapsed(`${bars.length - LIMITS_SHOWN} more limits`, bars.slice(LIMITS_SHOWN)),
        ),
  );
}

export function overviewPage() {
  const [top, bottom] = liveInTwoParts(
    () => get('/overview'),
    health,
    (overview) => [
      card('Topology', topology(overview)),
      h('div.grid.two', {}, disks(overview), limits(overview)),
    ],
  );
  return page({title: 'Overview'}, top, live(historyLoader('/history'), charts), bottom);
}
