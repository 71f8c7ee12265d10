import type { Finding, Health } from "../../contract/api/skep-types.ts";
import { isSwarmError, messageOf, unavailable } from "../../lib/errors.ts";
import { callTo, send, type Api, type Call } from "../api.ts";
import { readHealth } from "../calls/health.ts";
import { linesOf } from "../transport/lines.ts";
import { leaderlessText, managersKey } from "../views/quorum.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import { LOCAL, type Focus } from "./large-swarm.ts";
import { Mirror } from "./mirror.ts";
import { Pacer, type PaceModules } from "./pacer.ts";
import type { SwarmEvent } from "../../contract/api/types.ts";

const EVENT_TYPES = ["config", "network", "node", "secret", "service"];

/** The tasks of a large swarm have too many events. They are polled at this interval instead. */
const LARGE_SWARM_MS = 5_000;

/** The longest pause before a change is read, however slow the last refresh was. Findings cost more, and may wait longer. */
const LISTS_GAP_MAX_MS = 2_000;

/** The lists count as behind when a known change has not been read for this long. */
export const BEHIND_MS = 5_000;

export const RETRY_MS = 2_000;

/** Poll interval for users who may read the lists but not the events. */
export const WITHOUT_EVENTS_MS = 15_000;

/** Findings also change without events. These are the poll intervals with and without findings. */
const UNWELL_MS = 15_000;
const WELL_MS = 60_000;

/** The loss of the leader or the quorum has no event, because nothing can be written then. The managers are polled. */
const MANAGERS_MS = 10_000;

export interface Followed {
  /** Undefined until the first refresh. */
  readonly swarm?: Swarm;
  readonly findings?: readonly Finding[];
  /** The health report that `findings` came from. Undefined while the last attempt to read it has failed. */
  readonly health?: Health | undefined;
  /** Why the rest may be outdated: the last refresh failed, or the manager has no leader. */
  readonly error?: string | undefined;
  /** Whether a known change has not been read for {@link BEHIND_MS}. */
  readonly isBehind?: boolean;
  /** Incremented by every non-task event: a change by a user, or by a controller on a user's behalf. */
  readonly changes: number;
}

export interface FollowModules extends PaceModules {
  readonly api: Pick<Api, "request"> & {
    stream(call: Call): Promise<AsyncIterable<Uint8Array> & { destroy?(): void }>;
  };
  /** What is on the screen. @default all tasks are read, however many there are */
  readonly focus?: () => Focus | undefined;
}

/**
 * Calls `show` whenever the swarm or its findings have changed, until the signal aborts. It reconnects by itself.
 * @returns a function to call when the focus has changed, or the user has changed something
 */
export function followSwarm(modules: FollowModules, show: (known: Followed) => void): () => void {
  const { api, clock, signal } = modules;
  const mirror = new Mirror(api, modules.focus);
  let known: Followed = { changes: 0 };
  let changes = 0;
  let hasEvents = true;
  let stop = (): void => {};
  const isPartial = (): boolean => known.swarm?.loads !== undefined;
  const update = (news: Partial<Followed>): void => {
    known = { ...known, ...news };
    const error = known.error ?? leaderlessText(known.swarm?.nodes, known.findings);
    if (!signal.aborted) show({ ...known, error });
  };
  /**
   * `unreadSince` is when the oldest change was noted that `known` lacks. `unaskedSince` is when the first change was
   * noted after the latest refresh began, which that refresh may therefore miss.
   */
  let unreadSince: number | undefined;
  let unaskedSince: number | undefined;
  let cancelBehind = (): void => {};
  /** Returns whether the lists are behind already. */
  const watchBehind = (since: number | undefined): boolean => {
    unreadSince = since;
    cancelBehind();
    if (since === undefined || !known.swarm || signal.aborted) return false;
    const leftMs = since + BEHIND_MS - clock.monotonic();
    if (leftMs > 0) cancelBehind = clock.after(leftMs, () => update({ isBehind: true }));
    return leftMs <= 0;
  };
  const pace = (read: () => Promise<number | undefined>, gapMaxMs?: number): Pacer => {
    const pacer: Pacer = new Pacer(
      () =>
        read().catch((error: unknown) => {
          update({ error: messageOf(error) });
          pacer.noteFailure();
          return RETRY_MS;
        }),
      modules,
      gapMaxMs,
    );
    return pacer;
  };
  const lists = pace(async () => {
    const counted = changes;
    unaskedSince = undefined;
    const swarm = await mirror.refresh();
    known = { ...known, swarm };
    update({ changes: counted, error: undefined, isBehind: watchBehind(unaskedSince) });
    return isPartial() ? LARGE_SWARM_MS : undefined;
  }, LISTS_GAP_MAX_MS);
  const health = pace(async () => {
    const answer = await readHealth(api, false, true).catch((error: unknown) => {
      known = { ...known, health: undefined };
      throw error;
    });
    const { Findings: findings } = answer;
    // An earlier failure stays shown until the lists have been read again.
    if (known.error !== undefined) lists.request();
    update({ findings, health: answer });
    return findings.some(({ Level }) => Level !== "note") ? UNWELL_MS : WELL_MS;
  });
  const changed = (): void => {
    unaskedSince ??= clock.monotonic();
    if (unreadSince === undefined) watchBehind(unaskedSince);
    lists.request();
    health.request();
  };
  const readAll = (): void => {
    mirror.forget();
    changed();
  };
  const managers = pace(async () => {
    const query = { ...LOCAL, filters: { role: ["manager"] } };
    const key = managersKey(await send(api, "GET /nodes", { query }));
    const hasChanged = known.swarm && key !== managersKey(known.swarm.nodes);
    if (hasChanged || known.error !== undefined) readAll();
    return MANAGERS_MS;
  });
  const listen = async (): Promise<void> => {
    let pauseMs = RETRY_MS;
    const wasPartial = isPartial();
    const filters = JSON.stringify({ type: wasPartial ? EVENT_TYPES : [...EVENT_TYPES, "task"] });
    try {
      const events = await api.stream(callTo("GET /events", { query: { filters } }));
      stop = () => events.destroy?.();
      if (signal.aborted) return stop();
      hasEvents = true;
      readAll();
      for await (const line of linesOf(events)) {
        const event = JSON.parse(line) as SwarmEvent;
        mirror.note(event);
        if (event.Type !== "task") changes++;
        changed();
        if (isPartial() !== wasPartial) return void listen();
      }
      throw unavailable("swarmd has ended the connection. Trying again …");
    } catch (error) {
      if (signal.aborted) return;
      if (isSwarmError(error, "denied")) {
        hasEvents = false;
        readAll();
        pauseMs = WITHOUT_EVENTS_MS;
      } else update({ error: messageOf(error) });
    }
    stop = clock.after(pauseMs, () => void listen());
  };
  signal.addEventListener("abort", () => stop(), { once: true });
  signal.addEventListener("abort", () => cancelBehind(), { once: true });
  void listen();
  managers.request();
  return () => {
    if (!hasEvents) readAll();
    else if (isPartial()) lists.request();
  };
}
