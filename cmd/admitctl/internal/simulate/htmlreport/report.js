// Draws each .chart from its data-chart attribute, which is a chart of charts.go.

const day = 86400;
const decimalSteps = Array.from({ length: 25 }, (_, i) => [1, 2, 5].map((n) => Number(`${n}e${i - 6}`))).flat();
const wholeSteps = decimalSteps.filter((n) => n >= 1);
const timeSteps = [...decimalSteps.filter((n) => n <= 10), 30, 60, 120, 300, 600, 1800, 3600, 7200, 10800, 21600, 43200, ...wholeSteps.map((n) => n * day)];

const format = (options) => new Intl.NumberFormat("en", options).format;
const compact = format({ notation: "compact", maximumSignificantDigits: 3 });
const units = {
  count: { steps: wholeSteps, tick: compact, value: format({ maximumFractionDigits: 0 }) },
  money: { steps: decimalSteps, tick: compact, value: format({ minimumFractionDigits: 2, maximumFractionDigits: 6 }) },
  percent: { steps: decimalSteps, tick: (ratio) => compact(100 * ratio) + "%", value: format({ style: "percent" }) },
  seconds: { steps: timeSteps, tick: duration, value: duration },
};

// duration writes 90 seconds as 1m30s, like the tables.
function duration(s) {
  if (s < 1) return s ? Number((s * 1000).toFixed(3)) + "ms" : "0";
  const ms = Math.round(s * 1000);
  return [Math.floor(ms / 3600e3), Math.floor(ms / 60e3) % 60, ms % 60e3 / 1000].map((n, i) => n ? n + "hms"[i] : "").join("");
}

// utc writes a Unix time as a date and a time of day, with enough digits to tell steps apart.
function utc(time, step) {
  const text = new Date(Math.round(time * 1000)).toISOString();
  return [text.slice(0, 10), text.slice(11, step < 1 ? 23 : step < 60 ? 19 : 16)];
}

function draw(node) {
  const chart = JSON.parse(node.dataset.chart), unit = units[chart.unit], legend = node.nextElementSibling;
  const style = getComputedStyle(node), color = (name) => style.getPropertyValue("--" + name).trim();
  // A value lasts for its step, so the last one needs a point at which to end.
  const columns = chart.series.map((s) => [...s.values, s.values.at(-1)]);
  const times = columns[0].map((_, i) => chart.start + i * chart.step);
  const lines = chart.series.map((s) => ({ stroke: color(s.color), fill: color(s.color) + "24", width: 1.5, paths: uPlot.paths.stepped({ align: 1 }) }));
  if ("limit" in chart) {
    columns.push(times.map(() => chart.limit));
    lines.push({ stroke: color("second"), width: 2, dash: [5 * devicePixelRatio, 3 * devicePixelRatio] });
  }
  const showValues = (plot) => {
    const away = plot.cursor.left < 0, x = plot.posToVal(plot.cursor.left, "x");
    const i = Math.max(0, Math.min(Math.floor((x - chart.start) / chart.step), times.length - 2));
    legend.querySelectorAll("b").forEach((b, n) => {
      const holder = chart.series[n]?.holders?.[i];
      b.textContent = away && n < chart.series.length ? "" : (holder ? holder + ": " : "") + unit.value(columns[n][i]);
    });
    legend.querySelector("time span").textContent = away ? "" : chart.utc ? utc(times[i], chart.step).join(" ") : duration(times[i]);
  };
  const timeTick = (time, step) => chart.utc ? utc(time, step)[time % day ? 1 : 0] : duration(time);
  const axis = { stroke: color("soft"), font: "11px " + style.fontFamily, ticks: { show: false }, grid: { stroke: color("line"), width: 1 } };
  return new uPlot({
    width: node.clientWidth, height: node.clientHeight, padding: [8, 38, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    hooks: { ready: [showValues], setCursor: [showValues] },
    scales: { x: { time: false }, y: { range: (_, __, high) => [0, high * 1.1 || 1] } },
    axes: [
      { ...axis, size: 22, space: chart.step < 1 ? 85 : 72, incrs: timeSteps.filter((n) => n >= 0.001), values: (_, ticks, __, ___, step) => ticks.map((t) => timeTick(t, step)) },
      { ...axis, size: 56, space: 28, incrs: unit.steps, values: (_, ticks) => ticks.map(unit.tick) },
    ],
    series: [{}, ...lines.map((line) => ({ ...line, points: { show: false } }))],
  }, [times, ...columns], node);
}

for (const node of document.querySelectorAll(".chart")) {
  let plot;
  const redraw = () => {
    plot?.destroy();
    plot = node.clientWidth ? draw(node) : undefined;
  };
  new ResizeObserver(redraw).observe(node);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw); // a canvas does not follow CSS
}
