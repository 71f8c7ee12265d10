/**
 * Decides which team owns an object that is written, and whether it is shared (every team may use it). This applies to
 * the writes of admins too.
 */
import { SHARED_LABEL, STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { labelOf, ownerOf, withLabel, type Annotated } from "../../model/owner.ts";
import { joinedStack, stackRefusal, type StackKind } from "../../model/stack-owner.ts";
import { make } from "../../proto/codec.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, forbidden } from "../request-error.ts";

export interface Owned {
  readonly id: string;
  readonly spec: Annotated | null;
}

/** The objects of a stack, whoever owns them. */
export async function objectsOfStack(
  request: ApiRequest,
  stack: string,
): Promise<Readonly<Record<StackKind, readonly Owned[]>>> {
  const { call, consistency } = request;
  const control = request.control();
  const filter = make("ListFilter", { labels: [`${STACK_LABEL}=${stack}`] });
  const all = { filter, page: null, consistency };
  const [{ networks }, { secrets }, { configs }, { services }] = await Promise.all([
    control.listNetworks(all, call),
    control.listSecrets(all, call),
    control.listConfigs(all, call),
    control.listServices(all, call),
  ]);
  return { service: services, network: networks, secret: secrets, config: configs };
}

/** Throws 400 unless `team` exists or is empty. */
export async function checkTeam(request: ApiRequest, team: string): Promise<void> {
  if (team === "") return;
  const { control, consistency, call } = request;
  const { teams } = await control().listTeams({ consistency, withUsage: false }, call);
  if (!teams.some(({ spec }) => spec?.annotations?.name === team))
    throw badRequest(`there is no team ${team}: see swarm team ls`);
}

/** The team that owns all of `stack`, or empty. Throws 403 if the caller may not add to the stack. */
async function joinStack(request: ApiRequest, stack: string): Promise<string> {
  const { label, team = "" } = request.person;
  const objects = await objectsOfStack(request, stack);
  const refusal = label && stackRefusal(stack, team, (kind) => objects[kind]);
  if (refusal) throw forbidden(refusal, { reason: "other-owner", kind: "stack", name: stack });
  const owners = [
    ...new Set(Object.values(objects).flatMap((all) => all.map(({ spec }) => ownerOf(spec)))),
  ];
  return owners.length === 1 ? (owners[0] ?? "") : "";
}

/** The value that the label gets: `usual`, unless an admin has asked for another. */
function decide({ person }: ApiRequest, spec: Annotated, key: string, usual: string): string {
  const asked = spec.annotations?.labels[key] ?? usual;
  if (asked === usual || person.role === "admin") return asked;
  throw forbidden(
    `only an admin may set the label ${key} to "${asked}": leave it out, or ask an admin`,
  );
}

/**
 * `spec` with the labels for its owner and for sharing. If it lacks them, those of `stored` are kept. A new object
 * belongs to the caller's team, or to that of its stack. Throws 400 and 403.
 */
export async function withOwner<S extends Annotated>(
  request: ApiRequest,
  spec: S,
  stored: Annotated | null,
): Promise<S> {
  // Invariant: only an admin changes an object's owner or whether it is shared. So each label has a usual value, and
  // others may at most repeat that.
  const stack = joinedStack(spec, stored);
  const ofStack = stack && (await joinStack(request, stack));
  const usual = stored ? ownerOf(stored) : (request.person.team ?? ofStack);
  const owner = decide(request, spec, TEAM_LABEL, usual);
  // Check that the team exists only if an admin has chosen it, so that an update never fails because of the object's
  // existing owner.
  if (owner !== usual) await checkTeam(request, owner);
  const wasShared = labelOf(stored, SHARED_LABEL);
  const shared = decide(request, spec, SHARED_LABEL, wasShared);
  if (![wasShared, "", "true", "false"].includes(shared))
    throw badRequest(`invalid ${SHARED_LABEL} "${shared}": use true or false`);
  return withLabel(withLabel(spec, TEAM_LABEL, owner), SHARED_LABEL, shared);
}
