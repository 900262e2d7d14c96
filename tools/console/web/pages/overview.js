// SPDX-License-Identifier: Apache-2.0
import {ApiError, session, url} from '../api.js';
import {historyLoader, timeChart} from '../chart.js';
import {h} from '../dom.js';
import * as format from '../format.js';
import {page} from '../layout.js';
import {live, liveInTwoParts} from '../live.js';
import {ifPermitted} from '../permissions.js';
import {remedy} from '../remedy.js';
import {get} from '../router.js';
import {column, table} from '../tables.js';
import {badge, bar, card, empty, link, mono, muted, notice} from '../widgets.js';
import {topology} from './topology.js';

const TONES = {error: 'bad', warning: 'warning', hint: 'info'};
const SERVER_KINDS = {namesrv: 'NameServer', controller: 'Controller', broker: 'Broker'};
const FINDINGS_SHOWN = 5;
const LIMITS_SHOWN = 4;

/** A finding is at 'group NAME', at a replica group, at one of its brokers, or at something else. */
function subjectOf(where, replicaGroups) {
  const [first, second] = where.split(' ');
  const replicas = replicaGroups.find(({name}) => name === first)?.replicas ?? [];
  const broker = replicas.find(({address, master}) => (second ? address === second : master))?.address;
  if (broker) return {brokerName: first, broker, href: url`/brokers/${broker}`};
  return first === 'group' && second ? {group: second, href: url`/groups/${second}`} : {};
}

function findingNotice({severity, where, finding, remedy: advice}, replicaGroups) {
  const subject = subjectOf(where, replicaGroups);
  return notice(
    TONES[severity],
    [subject.href ? link(subject.href, mono(where)) : mono(where), ' ', format.plain(finding)],
    remedy(advice, subject),
  );
}

function collapsed(summary, content) {
  return content.length > 0 && h('details', {}, h('summary', {}, summary), h('div.stack.tight', {}, content));
}

function health({findings, checkedMs, replicaGroups, warnings}, error) {
  const show = (finding) => findingNotice(finding, replicaGroups);
  const verdict =
    error || warnings.length > 0
      ? notice('warning', 'The health is unknown, because the check is incomplete')
      : notice('good', 'No problems found');
  const problems = findings.filter(({severity}) => severity !== 'hint');
  // Warnings about servers must not crowd out the lagging groups.
  const lagging = problems.filter(({where}) => where.startsWith('group ')).slice(0, FINDINGS_SHOWN);
  const shown = problems.filter((one, index) => index < FINDINGS_SHOWN || lagging.includes(one));
  const others = findings.filter((one) => !shown.includes(one));
  const summary =
    problems.length > shown.length ? `${others.length} more findings` : format.plural(others.length, 'hint');
  return card(
    'Health',
    h(
      'div.padded.stack.tight',
      {},
      shown.length > 0 ? shown.map(show) : verdict,
      collapsed(summary, others.map(show)),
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

function disks({disks: all, replicaGroups}) {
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
  for (const {name, replicas} of replicaGroups) {
    for (const {address} of replicas.filter(({state}) => state === 'down'))
      bars.push(
        h('div.bar', {}, h('div', {}, h('span', {}, name, ' ', muted(address)), badge('bad', 'Down'))),
      );
  }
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

function versions({versions: servers}) {
  const ifKnown = (text) => (server) => (server.formatLevelMax === null ? muted('–') : text(server));
  const columns = [
    column('Server', ({kind, name}) => [SERVER_KINDS[kind], ' ', muted(name ?? '')]),
    column('Address', ({address}) => mono(address)),
    column('Release', ifKnown(({release}) => release ?? 'Apache RocketMQ')),
    column('Supported levels', ifKnown((server) => `${server.formatLevelMin} to ${server.formatLevelMax}`)),
    column('Format level', ({formatLevel}) => (formatLevel === null ? muted('–') : String(formatLevel))),
  ];
  return card('Versions', table('Versions', columns, servers));
}

export function overviewPage() {
  // Without the right, every broker would appear as a finding.
  const permissions = session.user && get('/permissions').catch(() => null);
  const load = async () => {
    const overview = await get('/overview');
    if (overview.disks.length > 0 || (await permissions)?.actions.includes('viewCluster') !== false)
      return overview;
    throw new ApiError(403, {
      error: 'The overview needs Get on the cluster. You can still open your topics and groups by name.',
    });
  };
  const [top, bottom] = liveInTwoParts(
    load,
    health,
    (overview) => [
      card('Topology', topology(overview)),
      h('div.grid.two', {}, disks(overview), limits(overview)),
      versions(overview),
    ],
  );
  const history = ifPermitted(['viewCluster'], h('div', {}, live(historyLoader('/history'), charts)));
  return page({title: 'Overview'}, top, history, bottom);
}
