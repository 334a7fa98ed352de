// Time charts, drawn by uPlot.

import { h } from "./dom.js";
import { clock, compact } from "./words.js";

const shortest = 60; // seconds that the time axis covers at least
const dark = matchMedia("(prefers-color-scheme: dark)");

// chart returns a chart element. `times` are Unix seconds, and each of `series` has a name,
// values, format (for a value) and color (a CSS variable). A series can be dashed, or use
// the right axis. With `whole`, the axes count whole numbers, and with `durations` the values are seconds.
// With `days`, the times are midnights in UTC, the series are stacked bars, and `tick` formats the axis.
export function chart(label, model) {
  const { times } = model;
  const node = h("time-chart", {
    class: "chart", role: "group", tabindex: 0, "aria-label": label + ". The arrow keys show values.",
    "data-goes-back": Math.round(times.length ? times.at(-1) - times[0] : 0),
  });
  node.model = model;
  return node;
}

// TimeChart keeps its plot, and so the cursor, while the page around it is redrawn.
class TimeChart extends HTMLElement {
  #model;
  #plot;
  #tip;
  #size = new ResizeObserver(() => this.#plot?.setSize({ width: this.clientWidth, height: this.clientHeight }));
  #rebuild = () => { this.disconnectedCallback(); this.connectedCallback(); };

  get model() { return this.#model; }

  set model(model) {
    this.#model = model;
    this.#plot?.setData(columns(model));
  }

  connectedCallback() {
    this.#tip = h("div", { class: "tip", hidden: true });
    this.#plot = new uPlot((this.#model.days ? dayOptions : options)(this, (plot) => this.#showValues(plot)), columns(this.#model), this);
    this.#plot.over.append(this.#tip);
    this.#size.observe(this);
    this.onkeydown = (event) => this.#step(event);
    this.onblur = () => this.#plot?.setCursor({ left: -10, top: -10 });
    dark.addEventListener("change", this.#rebuild); // a canvas does not follow CSS
  }

  disconnectedCallback() {
    dark.removeEventListener("change", this.#rebuild);
    this.#size.disconnect();
    this.#plot?.destroy();
    this.#plot = undefined;
  }

  #showValues(plot) {
    const { idx, left } = plot.cursor, { times, series } = this.#model;
    this.#tip.hidden = times[idx] === undefined;
    if (this.#tip.hidden) return;
    this.#tip.replaceChildren(h("b", {}, (this.#model.days ? dayName : clock)(times[idx])), ...series.map((s) =>
      h("span", { class: "key " + s.color }, s.name, " ", h("b", {}, s.format(s.values[idx])))));
    const width = this.#tip.offsetWidth;
    this.#tip.style.left = Math.max(0, left + 12 + width > plot.over.clientWidth ? left - 12 - width : left + 12) + "px";
  }

  #step(event) {
    const { times } = this.#model, last = times.length - 1, at = this.#plot.cursor.idx ?? times.length;
    const to = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: last }[event.key];
    if (to === undefined || last < 0 || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.#plot.setCursor({ left: Math.max(0, this.#plot.valToPos(times[Math.max(0, Math.min(last, to))], "x")), top: 0 });
  }
}
customElements.define("time-chart", TimeChart);

const units = [[86400, "d"], [3600, "h"], [60, "min"], [0, "s"]];
const durationSteps = [0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 21600, 43200, ...[1, 2, 5, 20, 100, 1000, 10000].map((days) => days * 86400)];

function inUnitOf(step, seconds) {
  const [size, unit] = units.find(([size]) => step >= size);
  return `${compact(seconds / (size || 1))} ${unit}`;
}

const columns = (model) => [model.times, ...model.days ? stack(model.series) : model.series.map((s) => s.values)];

// stack returns the running totals, tallest first: each bar is drawn over the one before.
const stack = (series) => series.reduce((below, s) => [s.values.map((v, i) => Math.max(v, 0) + (below[0]?.[i] ?? 0)), ...below], []);

const day = 86400;
const dayName = (time) => new Date(time * 1000).toLocaleDateString("en", { month: "short", day: "numeric", timeZone: "UTC" });

function dayOptions(node, onCursor) {
  const base = options(node, onCursor), [timeAxis, valueAxis] = base.axes, paths = uPlot.paths.bars({ size: [0.8, 64] });
  return {
    ...base,
    cursor: { ...base.cursor, points: { show: false } },
    scales: { ...base.scales, x: { time: false, range: () => [node.model.times[0] - day / 2, node.model.times.at(-1) + day / 2] } },
    axes: [
      { ...timeAxis, space: 60, incrs: [1, 2, 7, 14, 30, 60, 120, 365].map((n) => n * day), values: (_, ticks) => ticks.map(dayName) },
      { ...valueAxis, size: 56, values: (_, ticks) => ticks.map(node.model.tick) },
    ],
    series: [{}, ...base.series.slice(1).reverse().map((s) => ({ paths, fill: s.stroke, width: 0, points: { show: false } }))],
  };
}

function options(node, onCursor) {
  const style = getComputedStyle(node), color = (name) => style.getPropertyValue("--" + name).trim();
  const { series, whole, durations } = node.model, right = series.find((s) => s.right);
  const axis = { stroke: color("soft"), font: "11px " + style.fontFamily, ticks: { show: false }, grid: { stroke: color("line"), width: 1 } };
  const valueAxis = { ...axis, size: 44, space: whole ? 20 : 36, values: (_, ticks) => ticks.map(compact) };
  if (whole) valueAxis.incrs = Array.from({ length: 16 }, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();
  if (durations) Object.assign(valueAxis, { size: 54, space: 20, incrs: durationSteps, values: (_, ticks, __, ___, step) => ticks.map((t) => inUnitOf(step, t)) });
  const fromZero = { range: (_, low, high) => [0, high > 0 ? uPlot.rangeNum(0, high, 0.1, true)[1] : 1] };
  return {
    width: node.clientWidth, height: node.clientHeight, padding: [8, right ? 0 : 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [onCursor] },
    scales: { x: { range: () => timeRange(node.model.times) }, y: fromZero, right: fromZero },
    axes: [
      { ...axis, size: 22, space: 90, grid: { show: false }, values: (_, ticks, __, ___, step) => ticks.map((t) => clock(t, step < 60)) },
      right ? { ...valueAxis, stroke: color(series[0].color) } : valueAxis,
      right && { ...valueAxis, scale: "right", side: 1, stroke: color(right.color), grid: { show: false } },
    ].filter(Boolean),
    series: [{}, ...series.map((s) => ({
      scale: s.right ? "right" : "y", stroke: color(s.color), width: 2, dash: s.dashed ? [5, 3] : undefined,
      fill: s.dashed ? undefined : color(s.color) + "14", points: { show: (plot) => plot.data[0].length === 1 },
    }))],
  };
}

function timeRange(times) {
  const end = times.at(-1) ?? Date.now() / 1000;
  return [Math.min(times[0] ?? end, end - shortest), end];
}
