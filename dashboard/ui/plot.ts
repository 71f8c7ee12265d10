/** Draws charts. This module is loaded on demand, when the first chart is shown. */
import uPlot from "uplot";

const HEIGHT = 112;

/** A vertical line with a label. */
interface Mark {
  readonly time: number;
  readonly label: string;
}

/** One line over time. Times are in seconds. */
export interface PlotData {
  readonly times: readonly number[];
  readonly values: readonly (number | null)[];
  /** Oldest first. */
  readonly marks: readonly Mark[];
}

export interface PlotOptions {
  readonly format: (value: number) => string;
  /** Counts are drawn as red bars, and sizes get steps that are powers of two. */
  readonly kind: "cpus" | "bytes" | "count";
  /** Called with the index of the point under the pointer. */
  readonly onPoint: (index: number | undefined) => void;
}

/** A chart that follows the width of its element and the page's colours. */
export interface Plot {
  show(data: PlotData): void;
  remove(): void;
}

/** The top of the axis is at least this, so that noise stays flat. */
const LEAST = { cpus: 0.02, bytes: 1 << 20, count: 2 } as const;
const STEPS = {
  cpus: [0.01, 0.1, 1, 10, 100, 1_000, 10_000].flatMap((step) => [step, 2 * step, 5 * step]),
  bytes: Array.from({ length: 36 }, (_, power) => 2 ** (power + 16)),
  count: [1, 10, 100, 1_000, 10_000].flatMap((step) => [step, 2 * step, 5 * step]),
} as const;

function colour(name: string, alpha = ""): () => string {
  return () =>
    getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim() + alpha;
}

function drawMarks(plot: uPlot, marks: readonly Mark[]): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.strokeStyle = colour("quiet", "99")();
  ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
  ctx.lineWidth = devicePixelRatio;
  ctx.beginPath();
  ctx.fillStyle = colour("quiet")();
  ctx.font = `${10 * devicePixelRatio}px system-ui`;
  ctx.textAlign = "right";
  ctx.textBaseline = "bottom";
  // Of labels that would overlap, the newest is drawn.
  let freeUntil = Infinity;
  for (const { time, label } of marks.toReversed()) {
    const x = Math.round(plot.valToPos(time, "x", true));
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    const { width } = ctx.measureText(` ${label}`);
    const right = Math.max(x, bbox.left + width);
    if (right > freeUntil) continue;
    ctx.fillText(label, right, bbox.top);
    freeUntil = right - width;
  }
  ctx.stroke();
  ctx.restore();
}

export function openPlot(element: HTMLElement, { format, kind, onPoint }: PlotOptions): Plot {
  let marks: readonly Mark[] = [];
  const axis = { stroke: colour("quiet"), font: "11px system-ui", ticks: { show: false } };
  const clock = (time: number): string =>
    new Date(time * 1000).toLocaleTimeString([], {
      hour: "2-digit",
      minute: "2-digit",
      hourCycle: "h23",
    });
  const bars = uPlot.paths.bars?.({ size: [0.7, 8] });
  const look =
    kind === "count" && bars
      ? { fill: colour("bad"), width: 0, paths: bars }
      : { stroke: colour("accent"), fill: colour("accent", "22"), width: 1.5 };
  const options: uPlot.Options = {
    width: element.clientWidth,
    height: HEIGHT,
    padding: [14, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: {
        range: (_, from, to) => [
          Math.min(from, to - 300),
          Math.max(to, ...marks.map(({ time }) => time)),
        ],
      },
      y: { range: (_, _from, to) => [0, Math.max(LEAST[kind], to * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        grid: { show: false },
        incrs: [60, 300, 600, 1_800, 3_600, 21_600],
        values: (_, times) => times.map(clock),
      },
      {
        ...axis,
        size: kind === "bytes" ? 58 : 40,
        space: 26,
        incrs: [...STEPS[kind]],
        grid: { stroke: colour("line"), width: 1 },
        values: (_, values) => values.map(format),
      },
    ],
    series: [{}, { ...look, points: { show: false } }],
    hooks: {
      draw: [(plot) => drawMarks(plot, marks)],
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
    },
  };
  const plot = new uPlot(options, [[], []], element);
  const sizes = new ResizeObserver(() =>
    plot.setSize({ width: element.clientWidth, height: HEIGHT }),
  );
  sizes.observe(element);
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  const redraw = (): void => plot.redraw();
  scheme.addEventListener("change", redraw);
  return {
    show(data) {
      ({ marks } = data);
      plot.setData([[...data.times], [...data.values]]);
    },
    remove() {
      sizes.disconnect();
      scheme.removeEventListener("change", redraw);
      plot.destroy();
    },
  };
}
