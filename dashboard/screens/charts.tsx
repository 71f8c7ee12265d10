import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Usage, UsagePoint } from "../../contract/api/skep-types.ts";
import { ENDED } from "../api.ts";
import { cpusText, sizeText } from "../core/text.ts";
import { lastMinutes } from "../core/time-range.ts";
import { measured, partialMark } from "../core/usage.ts";
import type { Plot, PlotOptions } from "../ui/plot.ts";
import { useAnswer, type Answer } from "../use-answer.ts";

/** Half of the shortest time between two points. */
const REFRESH_MS = 15_000;

const RANGE_MINUTES = [5, 15, 30] as const;

interface Measure extends Omit<PlotOptions, "onPoint"> {
  readonly title: string;
  readonly of: (point: UsagePoint) => number | undefined;
}

const MEASURES: readonly Measure[] = [
  { title: "CPUs", kind: "cpus", format: cpusText, of: (one) => measured(one, "CPUs") },
  { title: "Memory", kind: "bytes", format: sizeText, of: (one) => measured(one, "MemoryBytes") },
  { title: "Restarts", kind: "count", format: String, of: ({ Failures }) => Failures },
];

const seconds = ({ Time }: { readonly Time: string }): number => Date.parse(Time) / 1000;

/** The history of the swarm, or of one node or service. */
export function useUsage(
  now: number,
  of?: { kind: "nodes" | "services"; id: string },
): Answer<Usage> {
  const route = of ? (`GET /skep/v1/${of.kind}/:id/usage` as const) : "GET /skep/v1/usage";
  return useAnswer(route, { id: of?.id }, Math.floor(now / REFRESH_MS));
}

/** The time of a point, and the services that were deployed since the one before. */
function momentOf({ Points, Deployments }: Usage, at: number): string {
  const { Time = "" } = Points[at] ?? {};
  const since = Points[at - 1]?.Time ?? "";
  const names = Deployments.filter((one) => one.Time > since && one.Time <= Time);
  const deployed =
    names.length > 0 ? `, deployed ${names.map((one) => one.Service).join(", ")}` : "";
  return new Date(Time).toLocaleTimeString() + deployed;
}

function Chart({ measure, usage }: { measure: Measure; usage: Usage }): JSX.Element {
  const { title, kind, format, of } = measure;
  const element = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot>();
  const [at, setAt] = useState<number>();
  const [error, setError] = useState("");
  useEffect(() => {
    const opening = import("../ui/plot.ts").then(({ openPlot }) => {
      const opened = element.current && openPlot(element.current, { kind, format, onPoint: setAt });
      setPlot(opened ?? undefined);
      return opened;
    });
    const opened = opening.catch(() => setError(ENDED));
    return () => void opened.then((one) => one?.remove());
  }, [kind, format]);
  const values = usage.Points.map((point) => of(point) ?? null);
  useEffect(() => {
    const marks = usage.Deployments.map((one) => ({ time: seconds(one), label: one.Service }));
    plot?.show({ times: usage.Points.map(seconds), values, marks });
  }, [plot, usage]);
  const isTotal = kind === "count" && at === undefined;
  const value = isTotal
    ? values.reduce<number>((sum, one) => sum + (one ?? 0), 0)
    : (values.at(at ?? -1) ?? null);
  const mark = kind === "count" ? "" : partialMark(usage.Points.at(at ?? -1));
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span> <b>{value === null ? "not measured" : mark + format(value)}</b>{" "}
        <small>{at === undefined ? (isTotal ? "in this time" : "now") : momentOf(usage, at)}</small>
      </figcaption>
      <div ref={element} aria-hidden="true" />
      {error !== "" && <p class="banner">{error}</p>}
    </figure>
  );
}

/** CPUs, memory and restarts of tasks over time. Dashed lines are deployments. Nothing if the user may not see them. */
export function Charts({ usage: { value } }: { readonly usage: Answer<Usage> }): JSX.Element {
  const [minutes, setMinutes] = useState(Infinity);
  const shown = useMemo(() => value && lastMinutes(value, minutes), [value, minutes]);
  if (!value || !shown) return <></>;
  if (value.Points.length < 2)
    return <p class="card empty">The charts begin after a minute of measurements.</p>;
  return (
    <div class="usage">
      <div class="heading">
        <small class="quiet">Dashed lines are deployments.</small>
        <select
          aria-label="Time range"
          value={minutes}
          onChange={({ currentTarget }) => setMinutes(Number(currentTarget.value))}
        >
          {RANGE_MINUTES.map((one) => (
            <option key={one} value={one}>
              Last {one} minutes
            </option>
          ))}
          <option value={Infinity}>Whole history</option>
        </select>
      </div>
      <div class="charts">
        {MEASURES.map((measure) => (
          <Chart key={measure.title} measure={measure} usage={shown} />
        ))}
      </div>
    </div>
  );
}
