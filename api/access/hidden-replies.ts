/**
 * Decides who gets replies "without values": with everything redacted that may hold a password, such as environment
 * variables, command arguments and labels (hidden-values.ts). Also refuses filters that could test a guess of a
 * redacted value.
 */
import type { OwnRouteKey } from "../../contract/routes/table.ts";
import { unreachable } from "../../lib/assert.ts";
import { filterValues } from "../filters.ts";
import { JsonText } from "../json-texts.ts";
import { rewriteJson } from "../local/rewrite-json.ts";
import { forbidden } from "../request-error.ts";
import type { OwnReply } from "../route.ts";
import { isPlainLabel, withoutValues } from "./hidden-values.ts";
import { hasRole, type Person } from "./person.ts";

/** The routes whose replies have nothing from the specs or the errors of tasks. A new route is not one of them. */
const WITHOUT_VALUES: ReadonlySet<OwnRouteKey | undefined> = new Set<OwnRouteKey>([
  "GET /_ping",
  "HEAD /_ping",
  "GET /nodes",
  "GET /nodes/:id",
  "GET /skep/v1/openapi.json",
  "GET /skep/v1/host",
  "GET /skep/v1/managers",
  "GET /skep/v1/nodes/:id/networks",
  "GET /skep/v1/proxy",
  "GET /skep/v1/sites",
  "GET /skep/v1/renewals",
  // The health checks' input is already redacted: read-facts.ts hides text in errors wherever the route for the same
  // data would hide it from this caller.
  "GET /skep/v1/health",
]);

/**
 * The routes that are redacted even for an operator, if that operator is restricted to a team or a label. Their replies
 * go beyond that restriction: they have the swarm's own settings, or the volumes of others.
 */
const BEYOND_LABELS: ReadonlySet<OwnRouteKey | undefined> = new Set<OwnRouteKey>([
  "GET /info",
  "GET /volumes",
  "GET /volumes/:name",
]);

/**
 * Whether a route's replies are redacted for `person`; `key` is undefined for a route that is proxied to the Docker
 * engine. One role check covers every object in the reply, because a request acts either for one team or for the whole
 * swarm, and `person` has the role for that scope.
 */
export function hidesValues(person: Person, key: OwnRouteKey | undefined): boolean {
  if (WITHOUT_VALUES.has(key)) return false;
  return !hasRole(person, "operator") || (person.label !== "" && BEYOND_LABELS.has(key));
}

/** A JSON text, perhaps with the separators of a stream around it. Throws if it is anything else. */
function hiddenText(data: string | Uint8Array): string {
  const text = typeof data === "string" ? data : Buffer.from(data).toString();
  const start = text.startsWith("\u001E") ? "\u001E" : "";
  return `${start}${rewriteJson(text.slice(start.length), withoutValues)}\n`;
}

function hiddenSlice(slice: readonly unknown[]): readonly unknown[] {
  return slice.map((item) =>
    withoutValues(item instanceof JsonText ? JSON.parse(item.text) : item),
  );
}

async function* mapped<T, S>(items: AsyncIterable<T>, change: (item: T) => S): AsyncGenerator<S> {
  for await (const item of items) yield change(item);
}

/** `reply` without values. What is not JSON fails instead of being sent. */
export function hiddenReply(reply: OwnReply): OwnReply {
  switch (reply.kind) {
    case "empty":
      return reply;
    case "json":
      return { ...reply, value: withoutValues(reply.value) };
    case "text":
      return { ...reply, text: hiddenText(reply.text) };
    case "list":
      return { ...reply, slices: mapped(reply.slices, hiddenSlice) };
    case "stream":
      return { ...reply, chunks: mapped(reply.chunks, hiddenText) };
    default:
      return unreachable(reply, "reply");
  }
}

/** Throws 403 for a filter that would tell whether a hidden value was guessed. */
export function checkFilters(query: URLSearchParams, { label }: Person): void {
  const labels = ["label", "label!", "annotation"].flatMap((key) => filterValues(query, key));
  for (const one of labels) {
    const [, key] = /^([^=]*)=./s.exec(one) ?? [];
    if (key !== undefined && one !== label && !isPlainLabel(key))
      throw forbidden(
        `the values of the label ${key} are hidden from you: filter by label=${key} alone, or ask an admin for the role operator`,
      );
  }
  // An engine compares these with the beginning of `exec_start: COMMAND`.
  if (filterValues(query, "event").some((action) => /^exec_\w+:/.test(action)))
    throw forbidden("commands are hidden from you: filter by the event's name alone");
}
