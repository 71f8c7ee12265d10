/** Admits each write of a deployment as the request that would make it by itself, so that it gets exactly the same checks. */
import type { StackWrite as WriteJson } from "../../contract/api/stack-record-types.ts";
import { OWN_ROUTES } from "../../contract/routes/table.ts";
import type { ObjectWrite } from "../../contract/stack-changes.ts";
import { onCode } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { nameOf } from "../../model/owner.ts";
import { isJob } from "../../model/workload.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  ChangeKind,
  type ControlApi,
  type ListFilter,
  type StackObjectWrite,
  type StackWrite,
} from "../../proto/generated.ts";
import { withOwner, type Owned } from "../access/ownership.ts";
import { checkPart } from "../access/scope.ts";
import type { ApiRequest, Received } from "../api-request.ts";
import { matchesLabels } from "../filters.ts";
import { JsonObject } from "../json-object.ts";
import { checkFilesLabel, findConfig } from "../routes/configs.ts";
import { readNewNetwork } from "../routes/networks.ts";
import { findSecret } from "../routes/secrets.ts";
import { findService, readCreate, readUpdate } from "../routes/services.ts";
import { readConfigSpec, readSecretSpec } from "../translate/secret.ts";

const ACTIONS = { create: ChangeKind.CREATE, update: ChangeKind.UPDATE, remove: ChangeKind.REMOVE };

/** The request for one write, after its role check. Throws 403. */
async function checkedPart(
  request: ApiRequest,
  { Kind, Action, ID: id = "" }: Omit<ObjectWrite, "Kind" | "Spec"> & { readonly Kind: string },
  fields: Partial<Received>,
): Promise<ApiRequest> {
  const part = request.part(id, fields);
  const routes = {
    create: `POST /${Kind}s/create`,
    update: `POST /${Kind}s/:id/update`,
    remove: `DELETE /${Kind}s/:id`,
  };
  await checkPart(part, OWN_ROUTES[routes[Action] as keyof typeof OWN_ROUTES].right);
  return part;
}

/** Throws 400, 403 and 404. */
export async function readServiceWrite(
  request: ApiRequest,
  given: Omit<WriteJson, "Spec">,
  body: JsonObject,
): Promise<{ readonly write: StackWrite; readonly warnings: readonly string[] }> {
  const { Action, ID = "", Version = 0, RegistryAuth = "", Revision = 0, Retry = false } = given;
  const query = new URLSearchParams({ version: String(Version), retry: String(Retry) });
  if (Action === "update" && Revision > 0) {
    const { spec } = await findService(request, ID);
    query.set("rollback", String(Revision));
    query.set("skipRun", String(spec !== null && isJob(spec)));
  }
  const headers = { "x-registry-auth": RegistryAuth };
  const fields = { query, headers, body };
  const part = await checkedPart(request, { Kind: "service", Action, ID }, fields);
  if (Action === "create") {
    const { message: create, warnings } = await readCreate(part, true);
    return { write: { write: "create", create }, warnings };
  }
  if (Action === "update") {
    const { message: update, warnings } = await readUpdate(part, true);
    return { write: { write: "update", update }, warnings };
  }
  const { id } = await findService(part, part.params["id"] ?? "");
  return { write: { write: "remove", remove: { id, version: { index: Version } } }, warnings: [] };
}

/** Throws 400, 403, 404 and 409. */
export async function readObjectWrite(
  request: ApiRequest,
  given: ObjectWrite,
): Promise<StackObjectWrite> {
  const { Kind, Action, ID = "" } = given;
  const part = await checkedPart(request, given, { body: new JsonObject(given.Spec ?? {}) });
  const action = ACTIONS[Action];
  const find = Kind === "secret" ? findSecret : findConfig;
  const stored = Action === "create" ? null : await find(part, ID);
  const { id = newId(request.modules.random), meta = null, spec: had = null } = stored ?? {};
  if (Kind === "network") {
    const network = make("Network", { id, spec: await readNewNetwork(part) });
    return { action, object: Kind, network };
  }
  if (Kind === "secret") {
    const spec = await withOwner(part, readSecretSpec(part.body), had);
    return { action, object: Kind, secret: make("Secret", { id, meta, spec }) };
  }
  const spec = await withOwner(part, readConfigSpec(part.body), had);
  checkFilesLabel(part, spec);
  return { action, object: Kind, config: make("Config", { id, meta, spec }) };
}

/** Resolves a reference in the store's order: a stored object's id comes before the name of a new one. */
async function resolve<T extends Owned, R>(
  created: readonly T[],
  ref: string,
  read: () => Promise<R>,
  { idOf, wrap }: { idOf: (found: R) => string | undefined; wrap: (object: T) => R },
): Promise<R> {
  const own = created.find(({ id }) => id === ref);
  if (own) return wrap(own);
  const named = created.find((one) => nameOf(one).toLowerCase() === ref.toLowerCase());
  if (!named) return read();
  const found = await read().catch(onCode(undefined, "not-found", "invalid"));
  return found && idOf(found) === ref ? found : wrap(named);
}

function matching<T extends Owned>(created: readonly T[], filter: ListFilter | null): readonly T[] {
  return created.filter(({ spec }) =>
    matchesLabels(spec?.annotations?.labels ?? {}, filter?.labels ?? []),
  );
}

/**
 * `request` with each list read only once. Otherwise the check of each new object's owner would list all objects of its
 * stack again.
 */
export function withListsKept(request: ApiRequest): ApiRequest {
  const once = <Q, R>(list: (asked: Q, call: Call) => Promise<R>): typeof list => {
    const lists = new Map<string, Promise<R>>();
    return (asked, call) =>
      lists.getOrInsertComputed(JSON.stringify(asked), () => list(asked, call));
  };
  const stored = request.control();
  const control: ControlApi = {
    ...stored,
    listServices: once(stored.listServices.bind(stored)),
    listNetworks: once(stored.listNetworks.bind(stored)),
    listSecrets: once(stored.listSecrets.bind(stored)),
    listConfigs: once(stored.listConfigs.bind(stored)),
  };
  return request.part("", { query: request.query }, { ...request.modules, control: () => control });
}

/** `request` as if the objects that `writes` create were stored, for the checks of the writes that follow them. */
export function withCreated(request: ApiRequest, writes: readonly StackObjectWrite[]): ApiRequest {
  const created = writes.filter(({ action }) => action === ChangeKind.CREATE);
  const networks = created.flatMap((one) => (one.object === "network" ? one.network : []));
  const secrets = created.flatMap((one) => (one.object === "secret" ? one.secret : []));
  const configs = created.flatMap((one) => (one.object === "config" ? one.config : []));
  const stored = request.control();
  const control: ControlApi = {
    ...stored,
    getNetwork: (asked, call) =>
      resolve(networks, asked.ref, () => stored.getNetwork(asked, call), {
        idOf: ({ network }) => network?.id,
        wrap: (network) => make("GetNetworkResponse", { network }),
      }),
    getSecret: (asked, call) =>
      resolve(secrets, asked.ref, () => stored.getSecret(asked, call), {
        idOf: ({ secret }) => secret?.id,
        wrap: (secret) => ({ secret }),
      }),
    getConfig: (asked, call) =>
      resolve(configs, asked.ref, () => stored.getConfig(asked, call), {
        idOf: ({ config }) => config?.id,
        wrap: (config) => ({ config }),
      }),
    // A new service belongs to the team that owns the other objects of its stack.
    listNetworks: async (asked, call) => {
      const all = await stored.listNetworks(asked, call);
      return { ...all, networks: [...all.networks, ...matching(networks, asked.filter)] };
    },
  };
  return request.part("", { query: request.query }, { ...request.modules, control: () => control });
}
