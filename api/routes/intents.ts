/**
 * Intents: stored requests to stop, start, restart or remove several services, which the leader carries out in
 * dependency order.
 */
import type { IntentRequest, RecordedIntent } from "../../contract/api/intent-types.ts";
import { DETACHED_LABEL, FILES_OF_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import { OWN_ROUTES, type OwnRouteKey } from "../../contract/routes/table.ts";
import { intentProgress, notRemoved } from "../../contract/views/intent.ts";
import { sleep } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { ListServicesRequest, Service } from "../../proto/generated.ts";
import { checkPart } from "../access/scope.ts";
import type { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import { json, type Handlers } from "../route.ts";
import { plainJson } from "../translate/common.ts";
import { specJsonWithoutPorts } from "../translate/service-spec.ts";
import { serviceJson } from "../translate/service.ts";
import { findService } from "./services.ts";

const POLL_MS = 200;
const TIMEOUT_MAX = 999_999;

/** Throws 403 unless the caller may make this write by itself. */
async function checkWrite(
  request: ApiRequest,
  route: OwnRouteKey,
  id: string,
  fields: object = {},
): Promise<void> {
  if (request.person.role === "admin") return;
  // Other requests are served in between.
  await request.modules.clock.turn();
  const body = new JsonObject(plainJson(fields));
  await checkPart(request.part(id, { headers: {}, body }), OWN_ROUTES[route].right);
}

/** The request for the objects with these labels that the caller may see. */
function labelled({ person, consistency }: ApiRequest, ...wanted: string[]): ListServicesRequest {
  const labels = [...wanted, person.label].filter(Boolean);
  return { filter: make("ListFilter", { labels }), page: null, consistency };
}

async function servicesOf(request: ApiRequest, what: IntentRequest): Promise<readonly Service[]> {
  const { Action, Services, Stack } = what;
  if (Services) return Promise.all(Services.map((ref) => findService(request, ref)));
  if (!Stack) throw badRequest("the request needs Services or a Stack");
  const list = async (...labels: string[]): Promise<readonly Service[]> =>
    (await request.control().listServices(labelled(request, ...labels), request.call)).services;
  const runs = Action === "remove" ? await list(`${FILES_OF_LABEL}=${Stack}`, DETACHED_LABEL) : [];
  return [...runs, ...(await list(`${STACK_LABEL}=${Stack}`)).filter(({ stepOf }) => !stepOf)];
}

/** The stack's secrets, configs and networks that the caller may see. */
async function objectsOf(
  request: ApiRequest,
  stack: string,
): Promise<readonly { readonly kind: "secret" | "config" | "network"; readonly id: string }[]> {
  const [control, { call }] = [request.control(), request];
  const wanted = labelled(request, `${STACK_LABEL}=${stack}`);
  const { secrets } = await control.listSecrets(wanted, call);
  const { configs } = await control.listConfigs(wanted, call);
  const { networks } = await control.listNetworks(wanted, call);
  return [
    ...secrets.map(({ id }) => ({ kind: "secret", id }) as const),
    ...configs.map(({ id }) => ({ kind: "config", id }) as const),
    ...networks.map(({ id }) => ({ kind: "network", id }) as const),
  ];
}

async function record(request: ApiRequest, what: IntentRequest): Promise<RecordedIntent> {
  const { Action: action, Stack = "", Timeout } = what;
  const stack = action === "remove" ? Stack : "";
  const services = await servicesOf(request, what);
  for (const { id, spec, isOneOff, stepOf } of services) {
    if (action === "remove") await checkWrite(request, "DELETE /services/:id", id);
    else if (spec && !isOneOff && !stepOf)
      await checkWrite(request, "POST /services/:id/update", id, specJsonWithoutPorts(spec));
    else throw badRequest(`service ${id} is a one-off run or an init step: it can only be removed`);
  }
  const objects = stack === "" ? [] : await objectsOf(request, stack);
  for (const { kind, id } of objects) await checkWrite(request, `DELETE /${kind}s/:id`, id);
  if (!what.Services && services.length + objects.length === 0)
    throw new SwarmError("not-found", `no such stack: ${Stack}. "swarm stack ls" lists them`);
  const wanted = {
    action,
    serviceIds: services.map(({ id }) => id),
    stopTimeoutNs: Timeout === undefined ? null : { value: Timeout * 1e9 },
    mustRun: what.MustRun === true,
    isImmediate: what.Immediately === true,
    stack,
    label: request.person.label,
    seen: what.Seen ?? [],
  };
  const done = await request.control().recordIntent(wanted, request.call);
  const targets = done.targets.map(({ kind, id, name }) => ({ Kind: kind, Name: name, ID: id }));
  const Targets = targets as RecordedIntent["Targets"];
  return { ID: done.id, Targets, Warnings: done.warnings, Leftovers: done.leftovers };
}

export const intentRoutes = {
  "POST /skep/v1/intents": async (request, { body }) => {
    const { Action, Timeout, MustRun, Immediately } = body;
    if (Action === "") throw badRequest("the request needs an Action");
    if ((MustRun && Action !== "start") || (Immediately && (Action !== "remove" || Timeout)))
      throw badRequest("MustRun needs the action start, and Immediately remove without a Timeout");
    if (Action !== "remove" && body.Stack && request.body.has("Services"))
      throw badRequest(`a ${Action} takes Services or a Stack, not both`);
    if (Timeout > TIMEOUT_MAX) throw badRequest(`Timeout may be ${TIMEOUT_MAX} seconds at most`);
    if (Action === "start" && request.body.has("Timeout"))
      throw badRequest("a start stops nothing, so it takes no Timeout");
    const given = {
      Services: request.body.has("Services") ? body.Services : undefined,
      Timeout: request.body.has("Timeout") ? Timeout : undefined,
    };
    return json(await record(request, { ...body, Action, ...given }));
  },

  "DELETE /skep/v1/stacks/:name": async (request, { name, query }) => {
    const { call, consistency, modules } = request;
    const what = { Action: "remove", Stack: name, Immediately: query.detach } as const;
    const recorded = await record(request, what);
    const { Targets, Warnings } = recorded;
    const filter = make("ListFilter", { ids: Targets.map(({ ID }) => ID) });
    for (;;) {
      const list = await request.control().listServices({ filter, page: null, consistency }, call);
      const services = Targets.length === 0 ? [] : list.services.map((one) => serviceJson(one));
      const { isOver, error } = intentProgress(what, recorded, services);
      if (error) throw error;
      if (isOver) break;
      await sleep(modules.clock, POLL_MS, call.signal);
    }
    // A stack without services was removed in one step, which this manager may not have applied yet. So look for
    // leftovers only if the stack had services.
    const left = Targets[0]?.Kind === "service" ? await objectsOf(request, name) : [];
    const staying = Targets.find(({ ID }) => left.some(({ id }) => id === ID));
    if (staying) throw notRemoved(staying);
    return json({ Steps: Targets.map((one) => ({ Action: "remove" as const, ...one })), Warnings });
  },
} satisfies Handlers;
