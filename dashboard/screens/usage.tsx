import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Room } from "../../client/views/room.ts";
import type { Sample } from "../../lib/docker-api/skep-types.ts";
import { isRunning } from "../../client/views/choose-task.ts";
import type { Task } from "../../lib/docker-api/types.ts";
import { browserClock } from "../browser-clock.ts";
import { usageByNode } from "../core/usage.ts";
import { readLines } from "../api.ts";

/** Tasks in one request: their ids have to fit into its address. */
const TASKS_MAX = 200;
/** Time between the two measurements that the use of CPUs follows from, milliseconds. */
const PERIOD_MS = 2_000;

async function sample(ids: readonly string[], signal: AbortSignal): Promise<readonly Sample[]> {
  const all: Sample[] = [];
  for (let at = 0; at < ids.length; at += TASKS_MAX) {
    const task = ids.slice(at, at + TASKS_MAX).join(",");
    all.push(...(await readLines<Sample>("/skep/v1/stats", { task }, signal)));
  }
  return all;
}

/**
 * Measures what the running tasks use, on request: every request is written to the leader's audit log.
 * @param onUsage is told what they use on each node, by its id
 */
export function UsageButton(props: {
  readonly tasks: readonly Task[];
  readonly onUsage: (used: ReadonlyMap<string, Room>) => void;
}): JSX.Element {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [closing] = useState(new AbortController());
  useEffect(() => () => closing.abort(), [closing]);
  const measure = async (): Promise<void> => {
    const tasks = props.tasks.filter(isRunning);
    const ids = tasks.map(({ ID }) => ID);
    const { signal } = closing;
    setBusy(true);
    try {
      const first = await sample(ids, signal);
      await new Promise<void>((resolve) => browserClock.after(PERIOD_MS, resolve));
      props.onUsage(usageByNode(tasks, first, await sample(ids, signal)));
      setError("");
    } catch (cause) {
      if (signal.aborted) return;
      setError(cause instanceof Error ? cause.message : String(cause));
    }
    setBusy(false);
  };
  return (
    <>
      <button type="button" disabled={isBusy} onClick={() => void measure()}>
        {isBusy ? "Measuring …" : "Measure what is used"}
      </button>
      {error !== "" && <span role="alert">{error}</span>}
    </>
  );
}
