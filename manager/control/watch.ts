import { invalid } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { Call } from "../../proto/call.ts";
import type { StoreObject, WatchEvent, WatchMessage, WatchRequest } from "../../proto/generated.ts";
import { KINDS, type Kind, type Objects } from "../store/schema.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent } from "../store/tables.ts";
import { toStoreObject } from "../store/transaction.ts";
import type { ControlModules } from "./context.ts";
import { matcher } from "./filter.ts";
import { withManagerStatus } from "./manager-status.ts";
import {
  redactCluster,
  redactJoinToken,
  redactOffsite,
  redactProxy,
  redactReceiver,
  redactSecret,
  redactService,
  redactTask,
  redactAccessToken,
} from "./redact.ts";

type Selects = (event: StoreEvent) => boolean;

/** Returns a test for the events that a watcher asked for: those that match any of its entries. */
function selector(store: Pick<Store, "view">, { entries }: WatchRequest): Selects {
  if (entries.length === 0) return () => true;
  const tests = entries.map(({ table, kinds, filter }): Selects => {
    if (table !== "" && !KINDS.includes(table as Kind)) throw invalid(`unknown kind "${table}"`);
    if (table === "" && filter) throw invalid("a filter needs the kind of object it is for");
    const matches = table === "" ? undefined : matcher(store, table as Kind, filter);
    return (event) =>
      (table === "" || event.kind === table) &&
      (kinds.length === 0 || kinds.includes(event.change)) &&
      (!matches || matches(event.object));
  });
  return (event) => tests.some((test) => test(event));
}

/** For each kind with secret fields, the object without them. */
const REDACTIONS: { readonly [K in Kind]?: (object: Objects[K]) => Objects[K] } = {
  secret: redactSecret,
  service: redactService,
  task: redactTask,
  cluster: redactCluster,
  joinToken: redactJoinToken,
  identityProvider: (provider) => ({ ...provider, clientSecret: "" }),
  offsite: redactOffsite,
  proxy: redactProxy,
  stack: (stack) => ({ ...stack, spec: stack.spec && { ...stack.spec, files: "", previous: "" } }),
  siteCertificate: (certificate) => ({ ...certificate, key: "", order: null }),
  accessToken: redactAccessToken,
  receiver: redactReceiver,
};

function present<K extends Kind>(
  { raft }: ControlModules,
  kind: K,
  object: Objects[K],
): StoreObject {
  if (kind === "node")
    return toStoreObject("node", withManagerStatus(object as Objects["node"], raft.status()));
  return toStoreObject(kind, REDACTIONS[kind]?.(object) ?? object);
}

function toEvent(modules: ControlModules, event: StoreEvent, old: boolean): WatchEvent {
  return make("WatchEvent", {
    kind: event.change,
    object: present(modules, event.kind, event.object),
    oldObject: old && event.old ? present(modules, event.kind, event.old) : null,
  });
}

/**
 * Follows the local state. The first message is empty and names the version from which no event is missed. After
 * that, each commit with matching events is sent as one message. A watcher that resumes from the version of its
 * last message misses nothing.
 * @throws SwarmError `invalid`; `lagged` when the version to resume from is too old, or the
 *   watcher reads too slowly
 */
export async function* watch(
  modules: ControlModules,
  request: WatchRequest,
  call: Call,
): AsyncIterable<WatchMessage> {
  const { store } = modules;
  const selects = selector(store, request);
  const from = request.resumeFrom?.index ?? store.version;
  using commits = store.watch(call.signal, from);
  yield make("WatchMessage", { version: { index: from } });
  for await (const { version, events } of commits) {
    const chosen = events.filter(selects);
    if (chosen.length === 0) continue;
    yield make("WatchMessage", {
      version: { index: version },
      events: chosen.map((event) => toEvent(modules, event, request.includeOldObject)),
    });
  }
}
