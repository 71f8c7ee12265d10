import { make } from "../../proto/codec.ts";
import type { Call } from "../../proto/call.ts";
import type {
  ControlApi,
  StoreObject,
  WatchEvent,
  WatchMessage,
  WatchRequest,
} from "../../proto/generated.ts";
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
import { invalid } from "./validate/check.ts";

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

/** The object without its secret fields. */
function present({ raft }: ControlModules, kind: Kind, object: Objects[Kind]): StoreObject {
  switch (kind) {
    case "secret":
      return toStoreObject(kind, redactSecret(object as Objects["secret"]));
    case "service":
      return toStoreObject(kind, redactService(object as Objects["service"]));
    case "task":
      return toStoreObject(kind, redactTask(object as Objects["task"]));
    case "cluster":
      return toStoreObject(kind, redactCluster(object as Objects["cluster"]));
    case "joinToken":
      return toStoreObject(kind, redactJoinToken(object as Objects["joinToken"]));
    case "identityProvider":
      return toStoreObject(kind, { ...(object as Objects["identityProvider"]), clientSecret: "" });
    case "offsite":
      return toStoreObject(kind, redactOffsite(object as Objects["offsite"]));
    case "proxy":
      return toStoreObject(kind, redactProxy(object as Objects["proxy"]));
    case "siteCertificate":
      return toStoreObject(kind, {
        ...(object as Objects["siteCertificate"]),
        key: "",
        order: null,
      });
    case "accessToken":
      return toStoreObject(kind, redactAccessToken(object as Objects["accessToken"]));
    case "receiver":
      return toStoreObject(kind, redactReceiver(object as Objects["receiver"]));
    case "node":
      return toStoreObject(kind, withManagerStatus(object as Objects["node"], raft.status()));
    default:
      return toStoreObject(kind, object);
  }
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
async function* watch(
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

/** The call that follows changes of the state. */
export function watchApi(modules: ControlModules) {
  return {
    watch: (request, call) => watch(modules, request, call),
  } satisfies Partial<ControlApi>;
}
