import type { WireReply } from "./http.ts";

/** Values that differ between the engines, by a name common to both. */
export type Learned = Map<string, string>;

/** A reply without everything that may differ between two engines. */
export interface Normal {
  readonly status: number;
  readonly type: string | undefined;
  readonly body: unknown;
}

/** Fields whose values belong to the engine: only their presence is compared. */
const OWN = new Set(
  [
    ["Index", "Addr", "UnlockKey", "Hostname", "Worker", "Manager", "TrustRoot", "Plugins"],
    ["CertIssuerSubject", "CertIssuerPublicKey", "ContainerID", "PID", "EngineVersion"],
    ["NanoCPUs", "MemoryBytes"],
  ].flat(),
);

/**
 * The nodes and containers that use a network, and a field of `/info` that an engine without firewall rules has only
 * in its own swarm mode.
 */
const LEFT_OUT = new Set(["Peers", "Containers", "FirewallBackend"]);

/** Shortest learned value that is replaced inside other texts. */
const REPLACED_CHARS_MIN = 6;
const TIME = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)/g;
/** Docker prints the time at which a cluster volume was created in Go's own format. */
const GO_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? \+0000 UTC$/;
const ID = /\b([a-z0-9]{25}|[0-9a-f]{64})\b/g;

function text(value: string, learned: Learned): string {
  let result = value;
  for (const [name, own] of learned)
    if (own.length >= REPLACED_CHARS_MIN) result = result.replaceAll(own, `{${name}}`);
  result = result.replace(TIME, (time) => (time.startsWith("0001") ? time : "<time>"));
  return result.replace(GO_TIME, "<time>").replace(ID, "<id>");
}

function isEmpty(value: unknown): boolean {
  return value === null || (typeof value === "object" && Object.keys(value).length === 0);
}

/** The description of the processes that Skep's nodes can run. */
function isOurs(labels: unknown): boolean {
  const keys = Object.keys(labels ?? {});
  return keys.length > 0 && keys.every((key) => key.startsWith("skep."));
}

/** The `Status` of networks, which API 1.51 does not have. */
function isAddressUse(name: string, value: unknown): boolean {
  return name === "Status" && typeof value === "object" && value !== null && "IPAM" in value;
}

/** Skep warns that a service's replicas will wait for their data, or get separate copies of it (docs/docker.md). */
function isAboutData(warning: unknown): boolean {
  return typeof warning === "string" && /keeps its data on one node|separate cop/.test(warning);
}

/** Replaces ids, times and the like in `value`, and sorts lists. */
export function normal(value: unknown, learned: Learned): unknown {
  if (typeof value === "string") return text(value, learned);
  if (Array.isArray(value)) {
    const items = value.map((item) => normal(item, learned));
    const keyed = items.every((item) => typeof item === "object" && item !== null);
    return keyed ? items.toSorted((a, b) => key(a).localeCompare(key(b))) : items;
  }
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).flatMap(([name, item]): [string, unknown][] => {
    if (LEFT_OUT.has(name) || isAddressUse(name, item)) return [];
    // Skep adds how a node encrypts.
    if (["LacksEncryption", "PlainPeers"].includes(name) && "State" in value) return [];
    // Skep adds what a later request can name as the state that its user has seen.
    if (name === "Fingerprints" && "ServiceStatus" in value) return [];
    // Skep adds why a task waits.
    if (name === "Waiting" && "DesiredState" in value) return [];
    // Skep's managers add their defaults for data and encryption to `/info`.
    if (
      ["VolumePolicy", "HasDefaultBackups", "OverlayEncryption"].includes(name) &&
      "LocalNodeState" in value
    )
      return [];
    if (name === "Warnings" && Array.isArray(item) && item.some(isAboutData)) {
      const others = item.filter((one) => !isAboutData(one));
      return [[name, others.length > 0 ? normal(others, learned) : null]];
    }
    if (name === "Options" && isEmpty(normal(item, learned))) return [];
    if (name === "Labels" && isOurs(item)) return [];
    if (name === "Labels" && item === null) return [[name, {}]];
    // A task without cluster volumes has an empty list in Skep.
    if (name === "Volumes" && item === null && "DesiredState" in value) return [[name, []]];
    const isOwn = OWN.has(name) && (typeof item !== "object" || Array.isArray(item));
    return [[text(name, learned), isOwn ? "<own>" : normal(item, learned)]];
  });
  return Object.fromEntries(entries);
}

function key(item: unknown): string {
  return JSON.stringify(item);
}

/** The names of the fields; for lists, those of the first item. */
export function fields(value: unknown): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map(fields);
  if (typeof value !== "object" || value === null) return typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, fields(item)]));
}

/** The reply of either engine in a form that can be compared. */
export function normalise(reply: WireReply, learned: Learned): Normal {
  const type = reply.headers["content-type"];
  const isJson = type?.startsWith("application/json") ?? false;
  const body: unknown = isJson && reply.text !== "" ? JSON.parse(reply.text) : reply.text;
  return { status: reply.status, type, body: normal(body, learned) };
}
