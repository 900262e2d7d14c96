// SPDX-License-Identifier: Apache-2.0
// Line charts of the history of rates and lags.
import {h} from './dom.js';
import * as format from './format.js';
import {get} from './router.js';

const HOUR_MS = 3600000;
const MINUTE_MS = 60000;

/** Returns a function that loads the samples of the last hour, and transfers only the new ones each time. */
export function historyLoader(path) {
  let samples = [];
  return async () => {
    const added = (await get(path, {since: samples.at(-1)?.timeMs})).samples;
    const all = [...samples, ...added.filter((sample) => sample.timeMs > (samples.at(-1)?.timeMs ?? 0))];
    samples = all.filter((sample) => sample.timeMs > all.at(-1).timeMs - HOUR_MS);
    return {samples};
  };
}

function multiplesOf(step, from, to) {
  const first = Math.ceil(from / step);
  return Array.from({length: Math.floor(to / step) - first + 1}, (_, index) => (first + index) * step);
}

function chartOptions({samples, series, unit}, colour) {
  const end = samples.at(-1)?.timeMs ?? Date.now();
  const start = Math.min(samples[0]?.timeMs ?? end, end - 2 * MINUTE_MS);
  const step = ([1, 2, 5, 10].find((minutes) => minutes * MINUTE_MS * 4 >= end - start) ?? 15) * MINUTE_MS;
  const ticks = {color: colour('muted'), maxRotation: 0};
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: {mode: 'index', intersect: false},
    scales: {
      x: {
        type: 'linear',
        min: start,
        max: end,
        grid: {display: false, borderColor: colour('border')},
        afterBuildTicks: (axis) => (axis.ticks = multiplesOf(step, start, end).map((value) => ({value}))),
        ticks: {...ticks, callback: (ms) => format.clock(ms).slice(0, 5)},
      },
      y: {
        min: 0,
        suggestedMax: 1,
        grid: {color: colour('border'), drawBorder: false, drawTicks: false},
        ticks: {...ticks, maxTicksLimit: 5, padding: 8, callback: format.compact},
      },
    },
    plugins: {
      legend: {
        display: series.length > 1,
        position: 'bottom',
        labels: {color: colour('muted'), boxWidth: 10, boxHeight: 2},
      },
      tooltip: {
        callbacks: {
          title: ([item]) => format.clock(item.parsed.x),
          footer: ([item]) => (samples[item.dataIndex].partial ? 'Inexact: a master is missing' : ''),
          label: (item) => `${item.dataset.label}: ${format.compact(item.parsed.y)} ${unit}`,
        },
      },
    },
  };
}

customElements.define(
  'time-chart',
  class extends HTMLElement {
    #chart;
    #model;
    #draw = () => {
      if (!this.#chart) return;
      const colour = (name) => getComputedStyle(this).getPropertyValue(`--${name}`).trim();
      const {samples, series} = this.#model;
      this.#chart.options = chartOptions(this.#model, colour);
      this.#chart.data.datasets = series.map(({label, value}, index) => ({
        label,
        data: samples.map((sample) => ({x: sample.timeMs, y: value(sample)})),
        borderColor: colour(`series-${index % 8}`),
        backgroundColor: `${colour(`series-${index % 8}`)}1f`,
        borderWidth: 2,
        segment: {borderDash: ({p0DataIndex}) => (samples[p0DataIndex]?.partial ? [3, 3] : undefined)},
        pointRadius: samples.length === 1 ? 2 : 0,
        fill: series.length === 1,
      }));
      this.#chart.update();
    };

    set model(model) {
      this.#model = model;
      this.#draw();
    }

    connectedCallback() {
      this.replaceChildren(h('canvas', {'aria-hidden': 'true'}));
      Chart.defaults.font.family = getComputedStyle(this).fontFamily;
      this.#chart = new Chart(this.firstChild, {type: 'line'});
      document.addEventListener('themechange', this.#draw);
      this.#draw();
    }

    disconnectedCallback() {
      document.removeEventListener('themechange', this.#draw);
      this.#chart.destroy();
      this.#chart = undefined;
    }
  },
);

/** `model` has samples, a unit, and series, each with a label and value(sample). */
export function timeChart(title, model) {
  const last = model.samples.at(-1);
  const values = model.series.map(({label, value}) => `${label} ${format.compact(last && value(last))}`);
  return h('time-chart', {role: 'img', 'aria-label': `${title}. Now: ${values.join(', ')}`, '.model': model});
}
