import { linked } from "../../lib/abort.ts";
import { ByteReader } from "../../lib/byte-reader.ts";
import { sleep, TIMER_MS_MAX } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { ReadConsistency } from "../../proto/generated.ts";
import { preferredType } from "../accept.ts";
import type { ApiRequest } from "../api-request.ts";
import type { TimedEvent } from "../event-log.ts";
import { filterValues, parseFilters, passes, withFilter, type Filters } from "../filters.ts";
import { glanceLocal, streamLocal } from "../local/ask-local.ts";
import { PING_AFTER_MS, SilentEngineError } from "../local/engine-watch.ts";
import { merged, type Source } from "../local/merged.ts";
import { OverlayEvents } from "../local/overlay-events.ts";
import { badRequest, RequestError } from "../request-error.ts";
import type { Handlers, ReplyTo } from "../route.ts";
import { can } from "../version-changes.ts";
import {
  EVENT_TABLES,
  eventText,
  localEventText,
  toSwarmEvent,
  type SwarmEvent,
} from "../translate/event.ts";

/**
 * Filters by prefix of an id or name. As in Docker they do not imply a type: the names of a service's containers
 * start with the service's name.
 */
const SUBJECT_KEYS = [...EVENT_TABLES, "container", "daemon", "plugin", "volume"];
/** Filters that only events of a local engine can match. */
const LOCAL_KEYS = ["image", "label"];
const FILTER_KEYS = ["scope", "type", "event", ...SUBJECT_KEYS, ...LOCAL_KEYS];

/** Event types that a local engine does not have. */
const SWARM_TYPES: ReadonlySet<string> = new Set(["node", "service", "secret", "config", "task"]);

/** Maximum length of an event of the local engine. The labels of a container are part of its events. */
const EVENT_BYTES_MAX = 1024 * 1024;

/** Parses seconds since the epoch into milliseconds; undefined when absent. Throws 400. */
function readTime(query: URLSearchParams, key: string): number | undefined {
  const text = query.get(key) ?? "";
  // As in Docker, `since=0` asks for all events that are kept.
  if (text === "" || (text === "0" && key !== "since")) return undefined;
  if (!/^\d+(\.\d+)?$/.test(text)) throw badRequest(`invalid value for "${key}": "${text}"`);
  return Number(text) * 1000;
}

function matches(event: SwarmEvent, filters: Filters): boolean {
  const accepts = (key: string, value: string): boolean =>
    passes(filters, key, (wanted) => wanted === value);
  const { id, attributes } = event;
  const isAbout = (start: string): boolean =>
    id.startsWith(start) || attributes["name"]?.startsWith(start) === true;
  return (
    accepts("scope", "swarm") &&
    accepts("type", event.type) &&
    accepts("event", event.action) &&
    SUBJECT_KEYS.every((key) => passes(filters, key, isAbout)) &&
    !LOCAL_KEYS.some((key) => filters.has(key))
  );
}

interface Wanted {
  readonly filters: Filters;
  readonly sinceMs: number | undefined;
  readonly untilMs: number | undefined;
}

/** The matching kept events up to `untilMs`, which is in the past. */
function* past(kept: readonly TimedEvent[], filters: Filters, untilMs: number): Generator<string> {
  for (const { event, timeMs } of kept)
    if (timeMs <= untilMs && matches(event, filters)) yield eventText(event, timeMs);
}

/** Yields events until the client disconnects or `untilMs` is reached. */
async function* print(
  { modules, events, person: { team } }: ApiRequest,
  { filters, sinceMs, untilMs }: Wanted,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const { clock } = modules;
  const isVisible = ({ event, teams }: TimedEvent): boolean =>
    team === undefined || event.type === "node" || teams.includes(team);
  const leftMs = untilMs === undefined ? TIMER_MS_MAX : untilMs - clock.now();
  if (leftMs <= 0) {
    if (sinceMs !== undefined)
      yield* past(events.kept(sinceMs).filter(isVisible), filters, untilMs ?? 0);
    return;
  }
  using link = linked(signal);
  let over = false;
  const cancel = clock.after(Math.min(leftMs, TIMER_MS_MAX), () => {
    over = true;
    link.abort();
  });
  try {
    for await (const timed of events.read(sinceMs, link.signal))
      if (isVisible(timed) && matches(timed.event, filters))
        yield eventText(timed.event, timed.timeMs);
  } catch (error) {
    if (!over) throw error;
  } finally {
    cancel();
  }
}

/**
 * Yields changes of tasks from now on. Docker has no such events, so only clients that name the type get them, and
 * none are kept.
 */
async function* printTasks(
  request: ApiRequest,
  filters: Filters,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const { label } = request.person;
  const filter = label === "" ? null : make("ListFilter", { labels: [label] });
  const entries = [make("WatchRequestEntry", { table: "task", filter })];
  const wanted = make("WatchRequest", { entries, includeOldObject: true });
  const changes = request.control().watch(wanted, { ...request.call, signal });
  for await (const { events } of changes) {
    for (const change of events) {
      const event = toSwarmEvent(change);
      if (event && matches(event, filters)) yield eventText(event, request.modules.clock.now());
    }
  }
}

function isSwarmOnly(filters: Filters): boolean {
  const scopes = filters.get("scope") ?? [];
  const types = filters.get("type") ?? [];
  const swarm = scopes.length > 0 && scopes.every((scope) => scope === "swarm");
  return swarm || (types.length > 0 && types.every((type) => SWARM_TYPES.has(type)));
}

/** Yields the events of the local engine. Throws when one is too long or cut off. */
async function* printLocal(request: ApiRequest, signal: AbortSignal): AsyncGenerator<string> {
  const networks = filterValues(request.query, "network");
  const query = networks.length > 0 ? withFilter(request.query, "network", []) : request.query;
  const overlays = new OverlayEvents(request, networks);
  // Runs concurrently, so that the stream starts without delay.
  const learned = overlays.learn();
  const reader = new ByteReader(streamLocal(request, "/events", signal, query));
  try {
    for (;;) {
      const line = await reader.line(EVENT_BYTES_MAX);
      if (line === undefined && (await reader.take(1)).length === 0) return;
      if (line === undefined) throw new RequestError(502, "the local engine sent half an event");
      await learned;
      const shown = line === "" ? undefined : await overlays.shown(line);
      if (shown !== undefined) yield localEventText(shown, request.version);
    }
  } finally {
    await reader.close();
  }
}

/**
 * If a request has only these filters, its client expects events of the swarm, and will not misread the event that
 * reports an engine which does not answer.
 */
const SWARM_KEYS: ReadonlySet<string> = new Set(["node", "service", "secret", "config"]);

const SILENT_ENGINE: SwarmEvent = {
  type: "daemon",
  action: "update",
  id: "engine",
  attributes: { error: "the Docker Engine of this node does not answer: its events are missing" },
};

/** Reports that the engine does not answer. Without `until`, yields the engine's events once it answers again. */
async function* printSilent(
  request: ApiRequest,
  { untilMs }: Wanted,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const { clock } = request.modules;
  yield eventText(SILENT_ENGINE, clock.now());
  if (untilMs !== undefined) return;
  while (await isEngineSilent(request)) await sleep(clock, PING_AFTER_MS, signal);
  yield* printLocal(request, signal);
}

async function isEngineSilent(request: ApiRequest): Promise<boolean> {
  return (await glanceLocal(request, "/_ping", new URLSearchParams())) === "silent";
}

/**
 * The source of the local engine's events. Throws 503 if the engine does not answer, and the filters rule out an event
 * that says so.
 */
async function localSource(request: ApiRequest, wanted: Wanted): Promise<Source<string>> {
  if (!(await isEngineSilent(request))) return (signal) => printLocal(request, signal);
  if ([...wanted.filters.keys()].every((key) => SWARM_KEYS.has(key)))
    return (signal) => printSilent(request, wanted, signal);
  throw new SilentEngineError(
    "its events cannot be read (--filter scope=swarm shows those of the swarm)",
  );
}

const SEQUENCE = "application/json-seq";

/** The content type that the client asks for, among those that its version has. */
function contentType({ version, headers }: ApiRequest): string {
  const offered = [
    ...(can(version, "JSON lines") ? ["application/jsonl"] : []),
    ...(can(version, "event formats") ? ["application/x-ndjson", SEQUENCE] : []),
  ];
  return preferredType(headers.accept ?? "", offered) ?? "application/json";
}

/** One event per line. In a sequence, a record separator precedes it (RFC 7464). */
async function* framed(events: AsyncIterable<string>, type: string): AsyncGenerator<string> {
  const start = type === SEQUENCE ? "\u001E" : "";
  for await (const event of events) yield `${start}${event}\n`;
}

async function stream(request: ApiRequest): Promise<ReplyTo<"GET /events">> {
  const filters = parseFilters(request.query, FILTER_KEYS);
  const sinceMs = readTime(request.query, "since");
  const untilMs = readTime(request.query, "until");
  if (untilMs !== undefined && untilMs < (sinceMs ?? 0))
    throw badRequest(
      `\`since\` time (${request.query.get("since")}) cannot be after \`until\` time ` +
        `(${request.query.get("until")})`,
    );
  // A manager that refuses reads must not answer from the events that it has kept.
  await request.modules.control()?.getCluster({ consistency: ReadConsistency.LOCAL }, request.call);
  const wanted = { filters, sinceMs, untilMs };
  const sources: Source<string>[] = [(signal) => print(request, wanted, signal)];
  if (untilMs === undefined && filters.get("type")?.includes("task"))
    sources.push((signal) => printTasks(request, filters, signal));
  if (!isSwarmOnly(filters) && request.person.label === "")
    sources.push(await localSource(request, wanted));
  const type = contentType(request);
  const chunks = framed(merged(sources, request.call.signal), type);
  return { kind: "stream", headers: { "Content-Type": type }, chunks };
}

export const eventRoutes = {
  "GET /events": stream,
} satisfies Handlers;
