/** What the members of a team see of other owners' objects, and which names they may take on a shared network. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { composeName } from "../../model/compose-names.ts";
import { addressesOn } from "../../model/fixed-addresses.ts";
import { isShared, labelOf, ownerOf } from "../../model/owner.ts";
import { networkIds, workloadOf, secretIds, configIds } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import type { ListFilter, NetworkAttachmentConfig, ServiceSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { forbidden } from "../request-error.ts";
import { nodeNamesOf } from "./log-rules.ts";
import type { Owned } from "./ownership.ts";

/** The specs of the matching services, whoever owns them. */
export async function serviceSpecs(
  { control, call, consistency }: ApiRequest,
  fields: Partial<ListFilter>,
): Promise<readonly ServiceSpec[]> {
  const filter = make("ListFilter", fields);
  const { services } = await control().listServices({ filter, page: null, consistency }, call);
  return services.flatMap(({ spec }) => spec ?? []);
}

/** The ids of the networks, secrets and configs that a service uses. */
export function usedBy(spec: ServiceSpec | null): readonly string[] {
  const task = spec?.task ?? null;
  return [...networkIds(task), ...secretIds(task), ...configIds(task)];
}

/** Whether the caller is limited to teams. */
export function isMember({ person }: ApiRequest): boolean {
  return person.team !== undefined || person.mustChooseTeam === true;
}

/** A member sees the team's networks, secrets and configs, shared ones, those that its services use, and the ingress network. */
export async function visible<T extends Owned>(
  request: ApiRequest,
  objects: readonly T[],
): Promise<readonly T[]> {
  if (!isMember(request)) return objects;
  const { team, label } = request.person;
  const used = new Set((await serviceSpecs(request, { labels: [label] })).flatMap(usedBy));
  return objects.filter(
    ({ id, spec }) =>
      ownerOf(spec) === team ||
      isShared(spec) ||
      used.has(id) ||
      (spec && "ingress" in spec && spec.ingress),
  );
}

const nameOf = (spec: ServiceSpec): string => spec.annotations?.name.toLowerCase() ?? "";

/** Stands for the names that Compose gives to all replicas of a service, whatever their number. */
function replicaNames({ annotations, task }: ServiceSpec): string {
  return anyReplica(composeName(annotations, task, 1).toLowerCase());
}

/** `shop-web-N` for `shop-web-2`, and for a template that gives such names. All other names are in lower case. */
function anyReplica(name: string): string {
  return name.replace(/-(?:\d|\{\{ *\.task\.slot *\}\})+$/, "-N");
}

/** The names by which DNS finds a service on some networks. */
function namesOn(spec: ServiceSpec | null, networks: ReadonlySet<string>): readonly string[] {
  const attachments = spec?.task?.networks.filter(({ target }) => networks.has(target)) ?? [];
  if (!spec || attachments.length === 0) return [];
  const hostname = workloadOf(spec.task)?.hostname ?? "";
  return [nameOf(spec), hostname, ...attachments.flatMap(({ aliases }) => aliases)]
    .map((name) => name.toLowerCase())
    .concat(replicaNames(spec))
    .filter((name) => name !== "");
}

/** Actions of a template whose results a member cannot choose freely. */
const FIXED_ACTIONS = /\{\{ *\.(service\.(id|name)|task\.(id|slot)|node\.id) *\}\}/gi;

/** Whether a name, or its template, could be an outside domain, or a name that is qualified with another network. */
export function mayBeDomain(name: string): boolean {
  return /\.|\{\{/.test(name.replace(FIXED_ACTIONS, ""));
}

/** The names that the services of `others` on a network can look up, also on their other networks. */
function namesAround(others: readonly ServiceSpec[], networkId: string): ReadonlySet<string> {
  const networks = new Set(
    others
      .map(({ task }) => networkIds(task))
      .filter((ids) => ids.includes(networkId))
      .flat(),
  );
  return new Set(others.flatMap((spec) => namesOn(spec, networks)));
}

async function nodeNames(request: ApiRequest): Promise<readonly string[]> {
  const all = make("ListNodesRequest", { consistency: request.consistency });
  const { nodes } = await request.control().listNodes(all, request.call);
  return nodeNamesOf(nodes).map((name) => name.toLowerCase());
}

/** A spec, and what the client should know about it. */
export interface WarnedSpec {
  readonly spec: ServiceSpec;
  readonly warnings: readonly string[];
}

/**
 * Throws 403 if a member's service would take over a name of another owner's service. Every client gives the service
 * `shop_web` of a stack the alias `web`, and users cannot prevent that. So that alias is left out with a warning instead.
 * The networks of `spec` must be ids.
 */
export async function withFreeNames(
  request: ApiRequest,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): Promise<WarnedSpec> {
  const { person, call, consistency } = request;
  if (!isMember(request) || !spec.task?.networks.length) return { spec, warnings: [] };
  const others = (await serviceSpecs(request, {})).filter((one) => ownerOf(one) !== person.team);
  const stack = labelOf(spec, STACK_LABEL).toLowerCase();
  const stacks = [
    ...new Set(others.flatMap((one) => labelOf(one, STACK_LABEL).toLowerCase() || [])),
  ];
  const hostname = workloadOf(spec.task)?.hostname.toLowerCase();
  const warnings: string[] = [];
  const networks: NetworkAttachmentConfig[] = [];
  for (const attachment of spec.task.networks) {
    const { target: ref, aliases } = attachment;
    const { network } = await request.control().getNetwork({ ref, consistency }, call);
    const where = network?.spec?.annotations?.name ?? ref;
    // The services of others on this network also resolve the names of their other networks, so those are taken too.
    const taken = namesAround(others, ref);
    // Only new names are judged: the service keeps those that it has on this network.
    const had = new Set(namesOn(stored, new Set([ref])));
    const added = namesOn(spec, new Set([ref])).filter((name) => !had.has(name));
    // On a network that only this team uses, a name can mislead nobody else.
    const isOwn =
      ownerOf(network?.spec) === person.team &&
      !isShared(network?.spec ?? null) &&
      taken.size === 0;
    const domain = isOwn ? undefined : added.find(mayBeDomain);
    if (domain)
      throw forbidden(
        `the name ${domain} on network ${where} could capture requests of other teams: ` +
          "use a name without dots there, or ask an admin",
      );
    // Others may still send to an address that a removed service had.
    const fresh = spec.fixedAddresses.filter(
      (one) => had.size === 0 || !stored?.fixedAddresses.includes(one),
    );
    const [address] = network && !isOwn ? addressesOn(network, fresh) : [];
    if (address)
      throw forbidden(
        `the fixed address ${address} on network ${where} could capture requests of other teams: ` +
          "remove it, or ask an admin",
      );
    const reserved = isOwn || added.length === 0 ? [] : await nodeNames(request);
    // Reserve the whole prefix `STACK_` of another owner's stack, because its services may not all exist yet.
    const isOfOtherStack = (name: string): boolean =>
      !isOwn && name !== nameOf(spec) && stacks.some((other) => name.startsWith(`${other}_`));
    const isTaken = (name: string): boolean =>
      taken.has(name) || reserved.includes(name) || isOfOtherStack(name);
    const isOfReplica = (name: string): boolean =>
      name === replicaNames(spec)
        ? [...taken, ...reserved].some((other) => anyReplica(other) === name)
        : taken.has(anyReplica(name.replace(/\{\{ *\.service\.name *\}\}/g, nameOf(spec))));
    const clashes = new Set(
      added.filter((name) => isOfReplica(name) || (!name.includes("{{") && isTaken(name))),
    );
    for (const name of clashes) {
      const text = `the name ${name} on network ${where} is taken by a node or a service outside team ${person.team}`;
      // Only the alias that clients add by themselves is dropped. Any other name is the user's own choice.
      if (`${stack}_${name}` !== nameOf(spec) || name === hostname)
        throw forbidden(`${text}: choose another name, alias or host name`);
      warnings.push(`${text}: use the full name ${spec.annotations?.name} there`);
    }
    networks.push({
      ...attachment,
      aliases: aliases.filter((one) => !clashes.has(one.toLowerCase())),
    });
  }
  return { spec: { ...spec, task: { ...spec.task, networks } }, warnings };
}
