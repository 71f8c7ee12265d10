import { PREDEFINED_NETWORKS } from "../../contract/api/host-access.ts";
import { TASK_ID_LABEL } from "../../contract/api/labels.ts";
import type { ApiRequest } from "../api-request.ts";
import { filterValues, withFilter } from "../filters.ts";
import { passOn, requireLocal } from "../local/ask-local.ts";
import { overlayParts, partsOf, type OverlayPart } from "../local/overlays-here.ts";
import type { LocalReply } from "../local/passthrough.ts";
import { rewriteJson } from "../local/rewrite-json.ts";
import { param, type Reply, type Handlers, type ReplyTo } from "../route.ts";
import { redacted, type Configured } from "../local/secret-variables.ts";

const IS_TASK_VALUES: ReadonlyMap<string, boolean> = new Map([
  ["true", true],
  ["1", true],
  ["false", false],
  ["0", false],
]);

/** The fields of a listed or inspected container that name networks. */
interface LocalContainer {
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly HostConfig?: { readonly NetworkMode?: string } | null;
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<Record<string, { readonly NetworkID?: string } | null>> | null;
  } | null;
}

/** The container with the names and ids of the overlays in place of those of the engine's networks for them. */
function onOverlays(container: LocalContainer, parts: readonly OverlayPart[]): LocalContainer {
  const { HostConfig: host, NetworkSettings: settings } = container;
  if (!settings?.Networks) return container;
  const partNamed = (name: string | undefined): OverlayPart | undefined =>
    parts.find(({ localName }) => localName === name);
  const networks = Object.entries(settings.Networks).map(([name, endpoint]) => {
    const part = partNamed(name);
    // A container that has never run has no `NetworkID` in its endpoint, and gets none here.
    const shown = part && endpoint?.NetworkID ? { ...endpoint, NetworkID: part.id } : endpoint;
    return [part?.name ?? name, shown];
  });
  const main = partNamed(host?.NetworkMode);
  return {
    ...container,
    ...(main && { HostConfig: { ...host, NetworkMode: main.name } }),
    NetworkSettings: { ...settings, Networks: Object.fromEntries(networks) },
  };
}

const isMember = ({ modules }: ApiRequest): boolean => modules.node.localState().state === "active";

function partsHere(request: ApiRequest): Promise<readonly OverlayPart[]> {
  return isMember(request) ? overlayParts(request) : Promise.resolve([]);
}

/** Like {@link partsHere}, but does not ask the engine if the containers in `reply` are only on its predefined networks. */
function partsFor(request: ApiRequest, { body }: LocalReply): Promise<readonly OverlayPart[]> {
  const containers = [body ?? []].flat() as readonly LocalContainer[];
  // The mode still names a network from which the container was disconnected.
  const names = containers.flatMap(({ HostConfig: host, NetworkSettings: settings }) => [
    host?.NetworkMode || "default",
    ...Object.keys(settings?.Networks ?? {}),
  ]);
  const hasOthers = names.some((name) => name !== "default" && !PREDEFINED_NETWORKS.includes(name));
  return hasOthers ? partsHere(request) : Promise.resolve([]);
}

/** Without `change`, the reply has the engine's text. */
function changed<T>(reply: LocalReply, change?: (body: T) => unknown): Reply<never> {
  if (reply.status !== 200 || !reply.text) return passOn(reply);
  const text = change ? `${rewriteJson(reply.text, change)}\n` : reply.text;
  return { kind: "text", text, headers: { "Content-Type": "application/json" } };
}

/** The filter `is-task`, which the engine cannot apply because it knows no tasks. It refuses other values itself. */
function readIsTask(query: URLSearchParams): boolean | undefined {
  const values = filterValues(query, "is-task");
  if (values.length !== 1) return undefined;
  return IS_TASK_VALUES.get(values[0] ?? "");
}

async function list(request: ApiRequest): Promise<ReplyTo<"GET /containers/json">> {
  const isTask = readIsTask(request.query);
  if (!isMember(request) && isTask === undefined) return { kind: "local" };
  const asked = filterValues(request.query, "network");
  const known = isTask === undefined ? request.query : withFilter(request.query, "is-task", []);
  const filtering = asked.length > 0 ? await partsHere(request) : undefined;
  const names = asked.flatMap((ref) => partsOf(filtering ?? [], ref)).map((one) => one.localName);
  const query = names.length > 0 ? withFilter(known, "network", [...asked, ...names]) : known;
  const reply = await requireLocal(request, { method: "GET", path: "/containers/json" }, query);
  const parts = filtering ?? (await partsFor(request, reply));
  if (parts.length === 0 && isTask === undefined) return changed(reply);
  return changed(reply, (all: readonly LocalContainer[] | null) =>
    (all ?? [])
      .filter(({ Labels }) => isTask === undefined || isTask === TASK_ID_LABEL in (Labels ?? {}))
      .map((one) => onOverlays(one, parts)),
  );
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /containers/:id/json">> {
  const path = `/containers/${encodeURIComponent(param(request, "id"))}/json`;
  const reply = await requireLocal(request, { method: "GET", path });
  const parts = await partsFor(request, reply);
  return changed(reply, (one: LocalContainer & Configured) => onOverlays(redacted(one), parts));
}

/** The engine's containers, with overlays shown under the swarm's ids. */
export const containerReadRoutes = {
  "GET /containers/json": list,
  "GET /containers/:id/json": inspect,
} satisfies Handlers;
